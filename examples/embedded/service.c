/* service.c - a complete service in one process. It places an order every 50 ms, and issues one coupon for each. */
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include <relmq/consumer.h>
#include <relmq/log.h>
#include <relmq/publisher.h>
#include <relmq/setup.h>

/* relmq's threads wait for the logger. If yours can hang, put a bounded queue before it. */
static void log_line(relmq_log_level level, const char *subject, const char *text, void *file)
{
	(void) fprintf(file, "%s %s: %s\n", level <= RELMQ_LOG_WARN ? "!" : "-", subject, text);
}

/* The service may end at any moment: nothing is lost, and a restart goes on. */
static _Noreturn void fail(const char *text)
{
	log_line(RELMQ_LOG_ERROR, "service", text, stderr);
	_Exit(EXIT_FAILURE);
}

static void check(relmq_code code, const relmq_error *err)
{
	if (code != RELMQ_OK)
		fail(err->text);
}

/* The order and its message are committed together, or neither is. */
static void place_order(MYSQL *db, relmq_outbox *outbox)
{
	relmq_error err;
	char id[24];
	if (mysql_query(db, "START TRANSACTION") != 0 || mysql_query(db, "INSERT INTO orders () VALUES ()") != 0)
		fail(mysql_error(db));
	int len = snprintf(id, sizeof(id), "%llu", (unsigned long long) mysql_insert_id(db));
	const relmq_msg m = { sizeof(m), .routing_key = "orders", .body = id, .body_len = (size_t) len };
	check(relmq_outbox_add(outbox, &m, NULL, &err), &err);
	if (mysql_commit(db) != 0)
		fail(mysql_error(db));
}

/* What the handler writes through `tx` takes effect once, however often the message arrives. */
static relmq_verdict issue_coupon(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) arg;
	relmq_error err;
	MYSQL_STMT *insert;
	size_t len;
	MYSQL_BIND order = { .buffer_type = MYSQL_TYPE_STRING, .buffer = (void *) relmq_delivery_body(d, &len) };
	order.buffer_length = len;
	if (relmq_session_prepare(tx, "INSERT INTO coupons (order_id) VALUES (?)", &insert, &err) == RELMQ_OK &&
	    mysql_stmt_bind_param(insert, &order) == 0 && mysql_stmt_execute(insert) == 0)
		return RELMQ_DONE;
	relmq_delivery_reason(d, "%s", insert != NULL ? mysql_stmt_error(insert) : err.text);
	return RELMQ_RETRY;
}

static void *run_relay(void *relay)
{
	relmq_error err;
	check(relmq_publisher_run(relay, &err), &err);
	return NULL;
}

static void *run_consumer(void *consumer)
{
	relmq_error err;
	check(relmq_consumer_run(consumer, &err), &err);
	return NULL;
}

/* The application's own work, on its own connection, until one of the signals arrives. */
static void place_orders(const char *client_file, const sigset_t *stop)
{
	relmq_error err;
	relmq_outbox *outbox;
	MYSQL *db = mysql_init(NULL);
	if (db == NULL || mysql_options(db, MYSQL_READ_DEFAULT_FILE, client_file) != 0 ||
	    mysql_real_connect(db, NULL, NULL, NULL, NULL, 0, NULL, 0) == NULL)
		fail(db != NULL ? mysql_error(db) : "out of memory");
	check(relmq_outbox_open(&outbox, db, NULL, &err), &err);
	while (sigtimedwait(stop, NULL, &(struct timespec){ .tv_nsec = 50000000 }) < 0)
		place_order(db, outbox);
	relmq_outbox_close(outbox);
	mysql_close(db);
}

int main(int argc, char **argv)
{
	relmq_error err;
	relmq_publisher *relay;
	relmq_consumer *consumer;
	char client_file[PATH_MAX]; /* libmysqlclient ignores a bare name, and both libraries a missing file */
	if (argc != 3 || realpath(argv[2], client_file) == NULL)
		fail("usage: service relmq.json client.cnf");
	const relmq_setup_opts setup = { sizeof(setup), .config_file = argv[1] };
	const relmq_publisher_opts relaying = { sizeof(relaying), .config_file = argv[1] };
	const relmq_consumer_opts consuming = { sizeof(consuming), .config_file = argv[1] };
	relmq_log_set(log_line, RELMQ_LOG_INFO, stderr);
	check(relmq_migrate(&setup, &err), &err);
	check(relmq_declare(&setup, &err), &err);
	check(relmq_publisher_open(&relay, &relaying, &err), &err);
	check(relmq_consumer_open(&consumer, &consuming, &err), &err);
	check(relmq_consumer_handle(consumer, "orders", issue_coupon, NULL, &err), &err);

	sigset_t stop; /* blocked in all threads, and so in any child process that you add */
	pthread_t threads[2];
	(void) sigemptyset(&stop), (void) sigaddset(&stop, SIGINT), (void) sigaddset(&stop, SIGTERM);
	(void) pthread_sigmask(SIG_BLOCK, &stop, NULL);
	if (pthread_create(&threads[0], NULL, run_relay, relay) != 0 ||
	    pthread_create(&threads[1], NULL, run_consumer, consumer) != 0)
		fail("cannot start a thread");
	place_orders(client_file, &stop);

	relmq_publisher_stop(relay);
	relmq_consumer_stop(consumer);
	for (int i = 0; i < 2; i++)
		(void) pthread_join(threads[i], NULL);
	relmq_publisher_close(relay);
	relmq_consumer_close(consumer);
	return EXIT_SUCCESS;
}
