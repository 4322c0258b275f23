/* once_per.c - measures what the queue key once_per costs relmq-consumer, and what the inbox's column business_key_hash
 * costs a queue without once_per.
 *
 * A case has two sides, with and without the feature, which take turns. The entity is the payload's n, which rises like
 * an order number, so no message is a duplicate. A turn is timed from a tenth of the messages until three quarters, or
 * for some seconds. That leaves out the start of the process, and the end, when only a few keys have messages. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "rig/effects.h"
#include "rig/service.h"
#include "rig/turns.h"

enum { COUNT_MAX = 10000000, ROUNDS = 6, WARM_S = 1, TURN_S = 5, TURN_S_MAX = 3600, NAME_SIZE = 64 };
enum { CPU_OF_CONSUMER, CPU_OF_DATABASE }; /* positions in bench_tally.cpu_us */

#define CONSUMER    "relmq-consumer"
#define LAST_EFFECT "SELECT MAX(id) FROM bench_effect"
#define PLUGIN      "{\"kind\":\"plugin\",\"path\":\"" RELMQ_BENCH_PLUGIN "\"}"

typedef struct scenario {
	const char *name;
	int64_t count;       /* of the messages, unless the command line gives one */
	const char *handler; /* NULL: sql with one INSERT, or the service */
	bool has_totals;     /* the handler also updates bench_total */
	bool sets_batch_max;
	bool calls_service;
	bool varies_column; /* the sides differ in business_key_hash, and neither has once_per */
} scenario;

static const scenario SCENARIOS[] = {
	{ "single", 20000, .handler = BENCH_TOTALS_HANDLER, .has_totals = true },
	{ "batch", 50000, .handler = BENCH_TOTALS_HANDLER, .has_totals = true, .sets_batch_max = true },
	{ "insert", 100000, .sets_batch_max = true },
	{ "plugin", 100000, .handler = PLUGIN, .sets_batch_max = true },
	{ "http", 30000, .calls_service = true },
	{ "column_single", 20000, .handler = BENCH_TOTALS_HANDLER, .has_totals = true, .varies_column = true },
	{ "column_insert", 100000, .sets_batch_max = true, .varies_column = true },
};

enum { SCENARIO_COUNT = sizeof(SCENARIOS) / sizeof(SCENARIOS[0]) };

typedef struct job {
	const scenario *scenario;
	int64_t count, turn_s, concurrency;
	bench_tally with, without;
} job;

/* --- the two sides --------------------------------------------------------------------------- */

/* The TRUNCATE of the next refill rebuilds the table, so its rows keep no trace of a dropped column. */
static void set_column(bench *b, bool wanted)
{
	int64_t found = bench_number(b,
	    "SELECT COUNT(*) FROM information_schema.COLUMNS WHERE table_schema = DATABASE()"
	    " AND table_name = 'message_inbox' AND column_name = 'business_key_hash'");
	if (wanted == (found > 0))
		return;

	if (wanted)
		bench_sql(b,
		    "ALTER TABLE message_inbox ADD COLUMN business_key_hash BIGINT UNSIGNED NULL"
		    " /*!80023 INVISIBLE */ /*M! INVISIBLE */");
	else
		bench_sql(b, "ALTER TABLE message_inbox DROP COLUMN business_key_hash");
}

/* Ends the benchmark unless the consumer has stored what its side should. Two sides that did the same work would give
 * a ratio of 1, which looks like good news. */
static void check_side(bench *b, bool has_column)
{
	int64_t steps = bench_number(b, "SELECT COUNT(*) FROM message_step");
	if (b->once_per == NULL && steps > 0)
		bench_fail(CONSUMER, "has claimed steps without once_per");
	if (b->once_per != NULL && steps < bench_count_done(b))
		bench_fail(CONSUMER, "has finished a message without claiming its step");

	if (!has_column)
		return;
	if (bench_number(b, "SELECT COUNT(*) FROM message_inbox WHERE state = 1 AND business_key_hash IS NULL") > 0)
		bench_fail(CONSUMER, "has finished a message without the hash of its key");
}

/* --- a turn ---------------------------------------------------------------------------------- */

static void end_span(const bench *b, bench_span *span, pid_t pid, const char *what, int64_t count)
{
	if (count <= 0)
		bench_die("%s: no message ended in the timed part of the turn: give more messages or seconds", what);
	bench_end(b, span, pid, what, count);
}

/* No transaction rolls back, so the last id counts the effects. */
static void run_transactions(bench *b, const job *j, const char *what, bench_span *span)
{
	if (j->scenario->has_totals)
		bench_fresh_totals(b);
	bench_configure(b, "", 0);
	bench_refill(b, j->count, BENCH_BODY, NULL);

	pid_t pid = bench_start(b, CONSUMER);
	(void) bench_await_effects(b, pid, 0, 1, 0);
	(void) bench_await_effects(b, pid, 0, j->count / 10, WARM_S);

	int64_t from = bench_number(b, LAST_EFFECT);
	bench_begin(b, span, pid);
	int64_t done = bench_await_effects(b, pid, 0, j->count * 3 / 4, j->turn_s);
	end_span(b, span, pid, what, bench_number(b, LAST_EFFECT) - from);
	bench_stop(pid, CONSUMER);

	bench_check_effects(b, done);
	if (bench_count_done(b) != bench_number(b, "SELECT COUNT(*) FROM bench_effect"))
		bench_fail(CONSUMER, "has not marked as done exactly the messages that had their effect");
	if (j->scenario->has_totals)
		bench_check_totals(b);
}

static void check_calls(bench *b, bench_service *service)
{
	bench_served end = bench_service_read(service);

	if (bench_count_done(b) != end.answered)
		bench_fail(CONSUMER, "has not marked as done exactly the messages that the service answered");
	if (end.doubled + end.reordered + end.overlapped > 0)
		bench_fail(CONSUMER, "has repeated a call, or made the calls of a key out of order");
	if (end.most_open > b->concurrency)
		bench_fail(CONSUMER, "has had more calls open than concurrency allows");
}

static void run_calls(bench *b, const job *j, const char *what, bench_span *span)
{
	bench_service *service = bench_service_open(b, j->count);
	bench_service_configure(b, service);
	bench_refill(b, j->count, BENCH_BODY, NULL);

	pid_t pid = bench_start(b, CONSUMER);
	bench_served from = bench_service_await(b, service, pid, CONSUMER, j->count / 10, 0);

	int64_t until_ms = j->turn_s > 0 ? relmq__now_ms() + j->turn_s * 1000 : 0;
	bench_begin(b, span, pid);
	bench_served to = bench_service_await(b, service, pid, CONSUMER, j->count * 3 / 4, until_ms);
	end_span(b, span, pid, what, to.answered - from.answered);
	bench_stop(pid, CONSUMER);

	check_calls(b, service);
	bench_service_close(b, service);
}

static void run_turn(bench *b, job *j, bool with_feature)
{
	const scenario *s = j->scenario;
	bool has_column = with_feature || !s->varies_column;
	bool has_once_per = with_feature && !s->varies_column;
	char what[NAME_SIZE];
	bench_span span;

	b->handler = s->handler;
	b->batches = s->sets_batch_max;
	b->concurrency = s->calls_service ? j->concurrency : 0;
	b->once_per = has_once_per ? "payload.n" : NULL;
	set_column(b, has_column);
	bench_sql(b, "TRUNCATE TABLE message_step");

	(void) snprintf(what, sizeof(what), "%s, %s", s->name, with_feature ? "with" : "without");
	if (s->calls_service)
		run_calls(b, j, what, &span);
	else
		run_transactions(b, j, what, &span);

	check_side(b, has_column);
	bench_add(with_feature ? &j->with : &j->without, &span);
}

/* --- the answer ------------------------------------------------------------------------------ */

static void print_side(const char *name, const char *side, const bench_tally *t)
{
	char prefix[NAME_SIZE];
	(void) snprintf(prefix, sizeof(prefix), "%s_%s_", name, side);

	bench_print(prefix, "per_s", 0, bench_rate(t));
	bench_print(prefix, "consumer_us", 1, t->cpu_us[CPU_OF_CONSUMER] / t->count);
	bench_print(prefix, "database_us", 1, t->cpu_us[CPU_OF_DATABASE] / t->count);
}

static void print_job(const job *j)
{
	const char *name = j->scenario->name;

	bench_print(name, "_ratio", 3, bench_median_ratio(&j->with, &j->without));
	print_side(name, "with", &j->with);
	print_side(name, "without", &j->without);
}

/* --- the command line ------------------------------------------------------------------------ */

static const scenario *scenario_named(const char *name, size_t len)
{
	for (size_t i = 0; i < SCENARIO_COUNT; i++)
		if (strlen(SCENARIOS[i].name) == len && strncmp(SCENARIOS[i].name, name, len) == 0)
			return &SCENARIOS[i];

	bench_die("--case %.*s: there is no such case; see ./dev bench --help", (int) len, name);
}

/* `names` has commas between the names; NULL chooses all. */
static void choose(const char *names, bool chosen[SCENARIO_COUNT])
{
	for (size_t i = 0; i < SCENARIO_COUNT; i++)
		chosen[i] = names == NULL;

	while (names != NULL) {
		size_t len = strcspn(names, ",");
		chosen[scenario_named(names, len) - SCENARIOS] = true;
		names = names[len] == ',' ? names + len + 1 : NULL;
	}
}

int main(int argc, char **argv)
{
	bench b;
	bool chosen[SCENARIO_COUNT];
	job jobs[SCENARIO_COUNT];
	size_t job_count = 0;

	choose(bench_text_option(&argc, argv, "--case"), chosen);
	int64_t rounds = bench_rounds(&argc, argv, ROUNDS);
	int64_t workers = bench_option(&argc, argv, "--workers", 0, BENCH_WORKERS_MAX);
	int64_t turn_s = bench_option(&argc, argv, "--seconds", TURN_S, TURN_S_MAX);
	int64_t concurrency = bench_option(&argc, argv, "--concurrency", BENCH_CALLS, BENCH_CALLS_MAX);
	if (concurrency == 0)
		bench_die("--concurrency must be 1 or more");

	for (size_t i = 0; i < SCENARIO_COUNT; i++) {
		int64_t count = bench_operand(argc, argv, 1, SCENARIOS[i].count, COUNT_MAX);
		if (chosen[i])
			jobs[job_count++] = (job){
				.scenario = &SCENARIOS[i], .count = count, .turn_s = turn_s, .concurrency = concurrency
			};
	}

	bench_open(&b);
	if (workers > 0)
		b.settings.consumer.workers = workers;

	/* The order of the sides changes with each round, because a turn inherits work from the turn before it. */
	for (size_t i = 0; i < job_count; i++) {
		for (int64_t round = 0; round < rounds; round++) {
			run_turn(&b, &jobs[i], round % 2 != 0);
			run_turn(&b, &jobs[i], round % 2 == 0);
		}
	}
	bench_close(&b);

	for (size_t i = 0; i < job_count; i++)
		print_job(&jobs[i]);
	bench_print_end();
	return 0;
}
