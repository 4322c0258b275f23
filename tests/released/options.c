/* options.c WORKERS TIERS COUNT - a consumer with options beyond the ranges of the configuration. A message of the type
 * "placed" fails twice. After COUNT messages of queue "work", prints the effects, the parked messages, and whether a
 * batch had over 1000. */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <relmq/consumer.h>

static relmq_consumer *consumer;
static uint64_t count;
static atomic_bool had_large_batch;

static relmq_consumer_stats poll_stats(void)
{
	relmq_consumer_stats stats = RELMQ_CONSUMER_STATS_INIT;
	(void) poll(NULL, 0, 5);
	relmq_consumer_stats_get(consumer, &stats);
	return stats;
}

/* The first call returns when all messages have arrived, so the rest is one batch. */
static relmq_verdict run_one(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) tx, (void) arg;
	while (poll_stats().received < count)
		continue;
	return strcmp(relmq_delivery_type(d), "placed") == 0 && relmq_delivery_attempt(d) < 3 ? RELMQ_RETRY
	                                                                                      : RELMQ_DONE;
}

static relmq_verdict run_batch(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg)
{
	if (n > 1000)
		had_large_batch = true;
	return run_one(ds[0], tx, arg);
}

static void *stop_at_count(void *arg)
{
	relmq_consumer_stats stats = poll_stats();
	while (stats.effects + stats.parked < count)
		stats = poll_stats();
	(void) printf("%d %d %d\n", (int) stats.effects, (int) stats.parked, (int) had_large_batch);
	relmq_consumer_stop(consumer);
	return arg;
}

int main(int argc, char **argv)
{
	relmq_consumer_opts opts = RELMQ_CONSUMER_OPTS_INIT;
	relmq_error err = RELMQ_ERROR_INIT;
	pthread_t thread;
	if (argc != 4)
		return 2;
	opts.config_file = getenv("RELMQ_CONFIG");
	opts.workers = (unsigned) strtoul(argv[1], NULL, 10);
	opts.retry_tiers = argv[2];
	opts.batch_max = opts.max_attempts = opts.prefetch = 5000;
	opts.shutdown_timeout_ms = 86400000;
	count = strtoul(argv[3], NULL, 10);
	if (relmq_consumer_open(&consumer, &opts, &err) != RELMQ_OK ||
	    relmq_consumer_handle_batch(consumer, "work", run_one, run_batch, NULL, &err) != RELMQ_OK ||
	    pthread_create(&thread, NULL, stop_at_count, NULL) != 0 || relmq_consumer_run(consumer, &err) != RELMQ_OK) {
		(void) fprintf(stderr, "options: %s\n", err.text);
		return 1;
	}
	return pthread_join(thread, NULL);
}
