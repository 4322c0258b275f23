/* test_publisher_takeover.c - several relays on one outbox, of which one or another is killed, falls asleep
 * for longer than its lease, or is replaced, at random, while some of the rows are refused now and then.
 * Nothing is lost, first copies keep the order of their key, and without a fault there is no second.
 *
 * The faults follow from the seed; what is in flight at that moment does not. One seed again:
 *   RELMQ_SEED=7 ./dev test -R publisher_takeover
 * More of them: RELMQ_SEEDS=100. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/outbox/testoutbox.h"

enum {
	SEEDS = 3,
	RELAYS = 3,
	ROWS = 8000,
	BATCH = 100,
	KEYS = 50,
	WINDOW = 100,
	LEASE_MS = 1000 * RELMQ_TEST_SLOWER, /* long enough that a slow relay keeps its lease */
	GENTLE_LEASE_MS = 5000,              /* of a seed without faults, in which one lost lease would fail the test */
	TICK_MS = 25,
};

typedef struct sleeper {
	proc p;
	int64_t wake_ms; /* 0: the relay is awake */
} sleeper;

static env e;
static sleeper relays[RELAYS];
static arrived got;
static char exchange[128];
static uint64_t chance;
static bool bound; /* the routing key "late" leads to a queue */

static unsigned draw(unsigned below)
{
	chance = chance * 6364136223846793005U + 1442695040888963407U;
	return (unsigned) (chance >> 33) % below;
}

/* --- rows ---------------------------------------------------------------------------------- */

/* One in eight goes by a routing key that leads to the queue at times, and to nowhere at others. */
static void write_rows(int first)
{
	relmq__error err;
	relmq__buf sql = { 0 };
	relmq__buf_adds(&sql,
	    "INSERT INTO message_outbox (msg_id, exchange, routing_key, payload, business_key)"
	    " VALUES ");
	for (int n = first; n < first + BATCH; n++)
		relmq__buf_addf(&sql, "%s('m-%06d', '%s', '%s', 'm-%06d', 'k-%d')", n > first ? "," : "", n, exchange,
		    draw(8) == 0 ? "late" : "good", n, n % KEYS);
	cr_assert_eq(relmq__db_run(&e.db, &sql, NULL, &err), RELMQ_OK, "%s", err.text);
	relmq__buf_free(&sql);
}

static void bind_late(bool on)
{
	amqp_bytes_t queue = amqp_cstring_bytes(e.queue);
	amqp_bytes_t from = amqp_cstring_bytes(exchange);
	amqp_bytes_t key = amqp_cstring_bytes("late");
	const void *ok = on
	    ? (const void *) amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, queue, from, key, amqp_empty_table)
	    : (const void *) amqp_queue_unbind(e.mq.state, RELMQ__CHANNEL, queue, from, key, amqp_empty_table);
	cr_assert_not_null(ok);
	bound = on;
}

/* --- fates ----------------------------------------------------------------------------------- */

static void wake(sleeper *s)
{
	if (s->wake_ms != 0)
		proc_signal(&s->p, SIGCONT);
	s->wake_ms = 0;
}

static void replace(sleeper *s, bool kill_it)
{
	int status = 0;
	wake(s);
	if (kill_it)
		proc_kill(&s->p);
	else
		status = proc_stop(&s->p, SOON_MS);
	/* A relay that has just started does not catch the signal yet, and has nothing to lose. */
	cr_expect(status == 0 || status == 128 + SIGTERM, "exit status %d", status);
	s->p = relay_start(&e, NULL);
}

/* Returns the number of faults: a clean stop is none. */
static int strike(sleeper *s, bool gently)
{
	unsigned fate = draw(gently ? 2 : 6);
	if (fate < 2) {
		replace(s, false);
		return 0;
	}
	if (fate < 4) {
		replace(s, true);
		return 1;
	}
	if (s->wake_ms == 0) {
		proc_signal(&s->p, SIGSTOP);
		s->wake_ms = now_ms() + (fate == 4 ? LEASE_MS / 4 : LEASE_MS + LEASE_MS / 2);
	}
	return 1;
}

/* --- one seed --------------------------------------------------------------------------------- */

static void begin(unsigned seed, bool gently)
{
	chance = seed;
	env_open(&e);
	env_declare(&e, e.queue, NULL);
	(void) snprintf(exchange, sizeof(exchange), "%s.x", e.name);
	cr_assert_not_null(amqp_exchange_declare(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(exchange),
	    amqp_cstring_bytes("direct"), 0, 1, 0, 0, amqp_empty_table));
	cr_assert_not_null(amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes(exchange), amqp_cstring_bytes("good"), amqp_empty_table));
	env_config(&e,
	    "\"publisher\":{\"lease\":\"%dms\",\"window\":%d,\"retry_delays\":[\"50ms\"],"
	    "\"max_attempts\":1000,\"breaker_after\":%d,\"breaker_pause\":\"50ms\","
	    "\"breaker_pause_max\":\"100ms\"," UNROUTABLE_WAITS "}",
	    gently ? GENTLE_LEASE_MS : LEASE_MS, WINDOW, seed % 2 == 0 ? 0 : 3);
	for (int i = 0; i < RELAYS; i++)
		relays[i].p = relay_start(&e, NULL);
}

static int live(bool gently)
{
	int faults = 0;
	for (int rows = 0; rows < ROWS; pause_ms(TICK_MS)) {
		if (draw(2) == 0) {
			write_rows(rows);
			rows += BATCH;
		}
		if (draw(12) == 0)
			bind_late(!bound);
		if (draw(12) == 0)
			faults += strike(&relays[draw(RELAYS)], gently);
		for (int i = 0; i < RELAYS; i++)
			if (relays[i].wake_ms != 0 && now_ms() >= relays[i].wake_ms)
				wake(&relays[i]);
	}
	return faults;
}

static void end(void)
{
	for (int i = 0; i < RELAYS; i++)
		wake(&relays[i]);
	bind_late(true);
	for (int eighths = 7; eighths >= 0; eighths--) /* the deadline is for progress, not for the machine's speed */
		EVENTUALLY(SOON_MS, outbox_rows(&e) <= ROWS / 8 * eighths);
	for (int i = 0; i < RELAYS; i++) {
		/* a relay that has only just been started may not listen to signals yet */
		EVENTUALLY(SOON_MS, proc_said(&relays[i].p, "connected"));
		cr_expect_eq(proc_stop(&relays[i].p, SOON_MS), 0);
	}
	queue_take(&e, e.queue, &got);
	(void) amqp_exchange_delete(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(exchange), 0);
}

static void run_seed(unsigned seed)
{
	bool gently = seed % 4 == 0;
	begin(seed, gently);
	int faults = live(gently);
	end();
	(void) fprintf(stderr, "seed %u: %d faults, %zu copies\n", seed, faults, got.count - ROWS);
	arrived_check(&got, 0, ROWS, 1, gently ? 1 : (size_t) faults + 1);
	arrived_in_order(&got);
	/* The rows in flight when a relay dies: its window, and the rows not yet settled. */
	cr_expect_leq(got.count, ROWS + (size_t) faults * 2 * WINDOW, "seed %u", seed);
	arrived_free(&got);
	env_close(&e);
}

static void stop(void)
{
	for (int i = 0; i < RELAYS; i++)
		proc_kill(&relays[i].p);
}

static unsigned from_environment(const char *name, unsigned fallback)
{
	const char *value = getenv(name);
	return value != NULL ? (unsigned) strtoul(value, NULL, 10) : fallback;
}

Test(takeover, nothing_is_lost_and_order_is_kept, .fini = stop, .timeout = 3600)
{
	unsigned first = from_environment("RELMQ_SEED", 2);
	unsigned count = from_environment("RELMQ_SEEDS", getenv("RELMQ_SEED") != NULL ? 1 : SEEDS);
	for (unsigned seed = first; seed < first + count; seed++)
		run_seed(seed);
}
