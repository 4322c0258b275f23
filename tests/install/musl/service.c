/* service.c - sets up, relays and consumes until SIGTERM. Each blocking call runs on a thread with the default
 * stack, which has 128 KiB with musl. */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <relmq/consumer.h>
#include <relmq/log.h>
#include <relmq/publisher.h>
#include <relmq/setup.h>

static relmq_publisher *relay;
static relmq_consumer *consumer;
static atomic_bool has_failed;
static _Thread_local relmq_error err;

static void check(relmq_code code)
{
	if (code != RELMQ_OK) {
		(void) fprintf(stderr, "%s\n", err.text);
		exit(1);
	}
}

static void print_log(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	(void) fprintf(arg, "%d %s: %s\n", (int) level, subject, text);
}

/* An order sends an invoice, which has the effect. One order fails once. */
static relmq_verdict handle(relmq_delivery *d, MYSQL *tx, void *arg)
{
	volatile char large[1 << 20]; /* a handler has as much stack as with glibc */
	for (size_t i = sizeof(large); i > 0; i -= 1024)
		large[i - 1] = 0;
	(void) arg;
	if (strcmp(relmq_delivery_type(d), "invoice") == 0)
		return mysql_query(tx, "INSERT INTO effects () VALUES ()") == 0 ? RELMQ_DONE : RELMQ_RETRY;
	if (strcmp(relmq_delivery_key(d), "key 7") == 0 && !atomic_exchange(&has_failed, true))
		return RELMQ_RETRY;
	relmq_outbox *outbox = NULL;
	relmq_msg invoice = { .struct_size = sizeof(invoice), .routing_key = "orders", .type = "invoice" };
	check(relmq_outbox_open(&outbox, tx, NULL, &err));
	relmq_code code = relmq_outbox_add(outbox, &invoice, NULL, &err);
	relmq_outbox_close(outbox);
	return code == RELMQ_OK ? RELMQ_DONE : RELMQ_RETRY;
}

static void *set_up(void *file)
{
	relmq_setup_opts tables = { .struct_size = sizeof(tables), .config_file = file };
	relmq_publisher_opts sends = { .struct_size = sizeof(sends), .config_file = file };
	relmq_consumer_opts takes = { .struct_size = sizeof(takes), .config_file = file, .retry_tiers = "1s" };
	check(relmq_migrate(&tables, &err));
	check(relmq_publisher_open(&relay, &sends, &err));
	check(relmq_consumer_open(&consumer, &takes, &err));
	check(relmq_consumer_handle(consumer, "orders", handle, NULL, &err));
	check(relmq_consumer_declare(consumer, &err));
	return NULL;
}

static void *publish(void *unused)
{
	check(relmq_publisher_run(relay, &err));
	return unused;
}

static void *consume(void *unused)
{
	check(relmq_consumer_run(consumer, &err));
	return unused;
}

static pthread_t start(void *(*run)(void *), void *arg)
{
	pthread_t thread;
	if (pthread_create(&thread, NULL, run, arg) != 0)
		abort();
	return thread;
}

static void stop(int signal_number)
{
	(void) signal_number;
	relmq_publisher_stop(relay);
	relmq_consumer_stop(consumer);
}

int main(void)
{
	relmq_log_set(print_log, RELMQ_LOG_DEBUG, stderr);
	(void) pthread_join(start(set_up, getenv("RELMQ_CONFIG")), NULL);
	(void) signal(SIGTERM, stop);
	(void) fputs("the service is set up\n", stderr);
	pthread_t publishing = start(publish, NULL), consuming = start(consume, NULL);
	(void) pthread_join(publishing, NULL);
	(void) pthread_join(consuming, NULL);
	relmq_consumer_close(consumer);
	relmq_publisher_close(relay);
	return 0;
}
