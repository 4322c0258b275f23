/* test_hold_scale.c - on_retry "hold_key" with a long list, and with many lists. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "support/consumer/testconsumer.h"
#include "support/env/testreads.h"

#define HOLDS "\"on_retry\":\"hold_key\""

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(hold_scale, .fini = close_env, .timeout = 180);

/* Reads one index entry, so asking adds next to nothing to rows_read(). */
static bool is_empty(void)
{
	return env_number(&e, "SELECT MAX(position) IS NULL FROM message_deferred") == 1;
}

/* The server's work for one message does not grow with the length of its list. */
Test(hold_scale, thousands_behind_one_message)
{
	enum { MESSAGES = 5000, READS_EACH = 30 };
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = HOLDS });
	put_numbered(&e, e.queue, 1, 1, 1, "until:2");
	put_numbered(&e, e.queue, 2, MESSAGES - 1, 1, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(60000, env_number(&e, "SELECT COUNT(*) FROM message_deferred") == MESSAGES);
	env_sql(&e, "UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE attempts > 0");
	int64_t before = rows_read(&e), from = now_ms();
	EVENTUALLY(80000, is_empty());
	(void) fprintf(stderr, "%lld held messages a second\n", MESSAGES * 1000LL / (now_ms() - from + 1));
	int64_t each = (rows_read(&e) - before) / MESSAGES;
	cr_expect_lt(each, READS_EACH, "%lld reads for each message", (long long) each);
	consumer_stop(&p);
	effects_are(&e, 1, MESSAGES);
	effects_in_order(&e);
}

/* The key scheduler records the failures of many keys together, and a busy worker those that are over. */
Test(hold_scale, many_keys_fail_at_once)
{
	enum { KEYS = 250 };
	consumer_open(&e, &(setup){ .tiers = "\"200ms\"", .queue = HOLDS });
	put_numbered(&e, e.queue, 1, KEYS, KEYS, "until:4");
	put_numbered(&e, e.queue, 1 + KEYS, KEYS, KEYS, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(60000, effects(&e) == 2 * KEYS && is_empty());
	consumer_stop(&p);
	effects_are(&e, 1, 2 * KEYS);
	effects_in_order(&e);
	cr_expect_eq(consumer_total(&p, "retried"), 3 * KEYS);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM message_failure WHERE failures = 3 AND attempt = 3 AND state = 3"),
	    KEYS);
}
