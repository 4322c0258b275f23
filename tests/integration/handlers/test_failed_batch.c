/* tests/integration/handlers/test_failed_batch.c - which function gets which messages after a batch has failed, as
 * relmq/consumer.h describes at relmq_batch_fn. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "support/consumer/testapp.h"

TestSuite(failed_batch, .init = open_env, .fini = close_env, .timeout = 90);

enum { BAD = 7 };

static pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER; /* stops the worker until a whole batch is waiting */
static relmq__buf calls; /* "[2-5]" for a call of the batch function, "6" for a call of the single function */
static app counts;

static long number_of(const relmq_delivery *d)
{
	return strtol(relmq_delivery_id(d) + strlen("m-"), NULL, 10);
}

static relmq_verdict write_or_reject(relmq_delivery *d, MYSQL *tx)
{
	relmq_verdict verdict = write_effect(d, tx, &counts);
	return number_of(d) == BAD ? RELMQ_REJECT : verdict;
}

static relmq_verdict on_single(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) arg;
	relmq_verdict verdict = write_or_reject(d, tx);
	(void) pthread_mutex_lock(&gate);
	relmq__buf_addf(&calls, " %ld", number_of(d));
	(void) pthread_mutex_unlock(&gate);
	return verdict;
}

static relmq_verdict on_batch(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg)
{
	(void) arg;
	relmq_verdict verdict = RELMQ_DONE;
	relmq__buf_addf(&calls, " [%ld-%ld]", number_of(ds[0]), number_of(ds[n - 1]));
	for (size_t i = 0; i < n && verdict == RELMQ_DONE; i++)
		verdict = write_or_reject(ds[i], tx);
	return verdict;
}

static void *consume(void *code)
{
	*(relmq_code *) code = relmq_consumer_run(consumer, NULL);
	return NULL;
}

static relmq_consumer_stats stats(void)
{
	relmq_consumer_stats s = RELMQ_CONSUMER_STATS_INIT;
	relmq_consumer_stats_get(consumer, &s);
	return s;
}

/* Message 1 keeps the worker at the gate, and the next `size` messages form the batch. When the receiver has counted
 * one more message, the whole batch has been handed to the worker. */
static void publish_a_batch(int size)
{
	(void) pthread_mutex_lock(&gate);
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	EVENTUALLY(SOON_MS, counts.calls == 1);
	put_numbered(&e, e.queue, 2, size, 1, NULL);
	EVENTUALLY(SOON_MS, (int) stats().received == size + 1);
	put_numbered(&e, e.queue, size + 2, 1, 1, NULL);
	EVENTUALLY(SOON_MS, (int) stats().received == size + 2);
	(void) pthread_mutex_unlock(&gate);
}

static void expect_calls(int size, const char *expected)
{
	pthread_t thread;
	relmq_error err;
	relmq_code code = RELMQ_EINTERNAL;
	relmq_consumer_opts o = options();
	o.workers = 1;
	o.batch_max = (unsigned) size;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_handle_batch(consumer, e.queue, on_single, on_batch, NULL, &err), RELMQ_OK);
	cr_assert_eq(pthread_create(&thread, NULL, consume, &code), 0);
	publish_a_batch(size);
	EVENTUALLY(SOON_MS, (int) stats().effects == size + 1 && stats().parked == 1);
	relmq_consumer_stop(consumer);
	(void) pthread_join(thread, NULL);

	cr_expect_eq(code, RELMQ_OK);
	cr_expect_str_eq(calls.data, expected, "the calls were:%s", calls.data);
	cr_expect_eq(effects(&e), size + 1, "the writes of the failed batches must be rolled back");
	cr_expect_eq(effects_of(&e, "m-000007"), 0);
	cr_expect_eq(env_number(&e, "SELECT MAX(attempt) FROM effects"), 1, "a failed batch is not an attempt");
	effects_in_order(&e);
	relmq__buf_free(&calls);
}

Test(failed_batch, is_halved_and_given_to_the_batch_function_again, QUICK)
{
	/* 8 runs alone, because it is the first to overtake the parked 7. */
	expect_calls(16, " 1 [2-17] [2-9] [2-5] [6-9] [6-7] 6 7 8 9 [10-17] 18");
}

Test(failed_batch, of_three_goes_to_the_single_function, GATE)
{
	expect_calls(6, " 1 [2-7] [2-4] [5-7] 5 6 7 8");
}
