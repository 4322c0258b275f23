/* test_consumer_random.c - one or two consumers that die anywhere and lose either server at random, over
 * messages whose handlers say what they like, and a model of what must be there afterwards: every message
 * has one effect or is parked, as its verdicts say and whatever befell it, and a key kept its order.
 *
 * What is planned follows from the seed; when it happens does not. One seed again:
 *   RELMQ_SEED=7 ./dev test -R consumer_random
 * More of them: RELMQ_SEEDS=500. What happened, of one that passes too: RELMQ_STORY=1. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/env/testchance.h"
#include "support/fakes/testgate.h"
#include "support/handlers/testexec.h"
#include "support/outbox/testoutbox.h"

enum {
	SEEDS = 6,
	MESSAGES = 60,
	KEYS = 5,
	PORTION = 12,     /* published at a time                                     */
	MAX_ATTEMPTS = 8, /* of a message: more than FAULTS, of which each may cost one */
	FAULTS = 6,
	TICK_MS = 20,
	PORTION_TICKS = 6,
	ROUGH_TICKS = 90,
	STOP_MS = 10000,
	STALLED_MS = 40000,
	BODY = 5000 /* bytes of a body when bodies wait in a file */
};

typedef struct message {
	char id[16], key[8], order[16];
	bool parks;
} message;

typedef struct fleet {
	proc procs[2];
	unsigned wakes[2]; /* when a suspended consumer resumes; 0: not suspended */
	bool mortal[2];    /* it has a fail point */
	int count;
} fleet;

static env e;
static gate doors[2]; /* of the database and of the broker */
static unsigned seed;
static bool holds;    /* on_retry "hold_key"                          */
static bool external; /* the handler is exec: its effects are its runs */
static bool spilled;  /* large messages, and no memory for them       */
static message messages[MESSAGES];
static int faults;
static char *story;
static FILE *trace;

/* --- chance ------------------------------------------------------------------------------ */

typedef enum { OF_MESSAGE, OF_TICK, OF_START, OF_SEED } question;

static unsigned draw(question what, unsigned a, unsigned b, unsigned below)
{
	return chance(seed, what, a, b, below);
}

static void tell(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static void tell(const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) vfprintf(trace, fmt, args);
	va_end(args);
}

/* --- messages ------------------------------------------------------------------------------ */

static void invent(unsigned n)
{
	static const char *const orders[] = { "until:2", "until:2", "until:3", "error", "retry", "reject", "sleep:20" };
	message *m = &messages[n];
	unsigned kind = draw(OF_MESSAGE, n, 0, 30);
	(void) snprintf(m->id, sizeof(m->id), "m-%06u", seed % 9000 * 100 + n);
	(void) snprintf(m->key, sizeof(m->key), "k-%u", draw(OF_MESSAGE, n, 1, KEYS));
	if (draw(OF_MESSAGE, n, 2, 10) == 0)
		m->key[0] = '\0';
	(void) snprintf(m->order, sizeof(m->order), "%s", kind < 7 ? orders[kind] : "");
	m->parks = kind >= 3 && kind <= 5;
}

static void publish(unsigned from)
{
	static char bodies[PORTION][BODY];
	note notes[PORTION] = { 0 };
	for (unsigned i = 0; i < PORTION; i++) {
		memset(bodies[i], 'x', BODY);
		memcpy(bodies[i], messages[from + i].id, strlen(messages[from + i].id));
		if (spilled)
			notes[i].body = (amqp_bytes_t){ BODY, bodies[i] };
		const message *m = &messages[from + i];
		notes[i].id = m->id;
		notes[i].key = m->key[0] != '\0' ? m->key : NULL;
		notes[i].order = m->order[0] != '\0' ? m->order : NULL;
	}
	put(&e, e.queue, notes, PORTION);
	tell("published %s to %s\n", messages[from].id, messages[from + PORTION - 1].id);
}

/* --- faults ---------------------------------------------------------------------------------- */

static void launch(fleet *f, int i, unsigned tick)
{
	static const char *const points[] = { "refused", "deferred", "taken", "claimed", "before_commit", "committed",
		"settled", "forwarded", "before_ack", "start_recorded", "leased", "external_ran" };
	char fail[64];
	bool mortal = tick < ROUGH_TICKS && faults < FAULTS && draw(OF_START, tick, 0, 3) > 0;
	(void) snprintf(fail, sizeof(fail), "consumer.%s=kill@%u", points[draw(OF_START, tick, 1, external ? 12 : 10)],
	    1 + draw(OF_START, tick, 2, 6));
	tell("%u: consumer %d starts%s%s\n", tick, i, mortal ? ", " : "", mortal ? fail : "");
	faults += mortal;
	f->mortal[i] = mortal;
	f->procs[i] = consumer_start(&e, mortal ? fail : NULL);
}

/* The consumer resumes when another has long had its messages, and perhaps its leases. */
static void put_to_sleep(fleet *f, int i, unsigned tick)
{
	f->wakes[i] = tick + 1 + draw(OF_TICK, tick, 2, 2) * 60 + draw(OF_TICK, tick, 3, 10);
	tell("%u: consumer %d sleeps until %u, and the broker hangs up\n", tick, i, f->wakes[i]);
	proc_signal(&f->procs[i], SIGSTOP);
	gate_set(&doors[1], false);
}

static void strike(fleet *f, unsigned tick)
{
	unsigned event = draw(OF_TICK, tick, 0, 75);
	int i = (int) draw(OF_TICK, tick, 1, (unsigned) f->count);
	if (faults >= FAULTS || event > 6 || f->wakes[i] != 0)
		return;
	faults++;
	if (event < 2) {
		tell("%u: consumer %d is killed\n", tick, i);
		proc_kill(&f->procs[i]);
	} else if (event < 4) {
		tell("%u: the %s hangs up\n", tick, event == 2 ? "database" : "broker");
		gate_set(&doors[event - 2], false);
	} else if (event < 6) {
		put_to_sleep(f, i, tick);
	} else {
		tell("%u: consumer %d is asked to stop\n", tick, i);
		(void) proc_stop(&f->procs[i], STOP_MS);
	}
}

static void wake(fleet *f, unsigned tick)
{
	for (int i = 0; i < f->count; i++) {
		if (f->wakes[i] == 0 || f->wakes[i] > tick)
			continue;
		proc_signal(&f->procs[i], SIGCONT);
		f->wakes[i] = 0;
	}
}

static void rough_times(fleet *f)
{
	unsigned published = 0;
	for (unsigned tick = 0; tick < ROUGH_TICKS || published < MESSAGES; tick++) {
		if (tick % PORTION_TICKS == 0 && published < MESSAGES) {
			publish(published);
			published += PORTION;
		}
		for (int i = 0; i < f->count; i++)
			if (!proc_running(&f->procs[i]))
				launch(f, i, tick);
		strike(f, tick);
		pause_ms(TICK_MS);
		wake(f, tick);
		for (int i = 0; i < 2 && tick % 4 == 0; i++)
			gate_set(&doors[i], true);
	}
}

/* --- what must be there ------------------------------------------------------------------------ */

static int64_t left(void)
{
	return env_ready(&e, e.queue) + env_number(&e, "SELECT COUNT(*) FROM message_deferred");
}

static int64_t ended(const arrived *in_parking)
{
	int64_t n = external ? inbox_done(&e) : effects(&e);
	for (int i = 0; i < MESSAGES; i++)
		n += messages[i].parks && arrived_times(in_parking, messages[i].id) > 0;
	return n;
}

/* Without further faults, all messages must finish. False: they do not. */
static bool calm(fleet *f, arrived *in_parking)
{
	int64_t until = deadline_ms(STALLED_MS);
	tell("calm\n");
	gate_set(&doors[0], true);
	gate_set(&doors[1], true);
	wake(f, UINT32_MAX);
	do {
		for (int i = 0; i < f->count; i++)
			if (!proc_running(&f->procs[i]))
				launch(f, i, ROUGH_TICKS);
		pause_ms(TICK_MS);
		if (env_ready(&e, parked(&e)) > 0)
			queue_sip(&e, parked(&e), in_parking);
	} while ((ended(in_parking) < MESSAGES || left() > 0) && now_ms() < until);
	return ended(in_parking) == MESSAGES && left() == 0;
}

/* A consumer may reach its fail point behind the last effect, and others must then finish what it had. One that has
 * just been launched does not catch signals yet. */
static bool calm_and_stop(fleet *f, arrived *in_parking)
{
	bool done = calm(f, in_parking), died = false;
	for (int i = 0; i < f->count; i++) {
		if (f->mortal[i]) {
			int status = proc_stop(&f->procs[i], STOP_MS);
			cr_assert(status == 0 || status == 128 + SIGKILL, "exit status %d", status);
			died = died || status != 0;
		} else {
			consumer_consumes(&f->procs[i]);
			consumer_stop(&f->procs[i]);
		}
	}
	return done && died ? calm_and_stop(f, in_parking) : done;
}

static void check(bool is_true, const char *what, const char *id)
{
	if (!is_true)
		(void) fflush(trace);
	/* Fails if a message was lost, doubled or reordered. */
	cr_assert(is_true, "seed %u, %s: %s %s\n%s", seed, holds ? "hold_key" : "pass", id, what, story);
}

static void check_message(const message *m, const arrived *in_parking)
{
	int64_t n = external
	    ? env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE msg_id = '%s' AND state = 1", m->id)
	    : effects_of(&e, m->id);
	size_t copies = arrived_times(in_parking, m->id);
	check(n == !m->parks, n > 0 ? "has too many effects" : "has no effect", m->id);
	check((copies > 0) == m->parks, copies > 0 ? "is parked" : "is not parked", m->id);
}

/* An external handler may get a message again, but not after the next one of its key. With "pass" it may have got
 * several of a key together, and all of them again. */
static void check_runs(void)
{
	unsigned last[KEYS] = { 0 };
	record r = record_read(&e);
	for (size_t i = 0; i < r.count; i++) {
		unsigned n = (unsigned) strtoul(r.runs[i].id + 2, NULL, 10) % 100;
		const message *m = &messages[n];
		tell("ran %s %s %s attempt %d\n", m->id, m->key, m->order, r.runs[i].attempt);
		check(r.runs[i].length == (spilled ? BODY : (long) strlen(m->id)), "came with another body", m->id);
		if (!holds || m->key[0] == '\0' || m->parks) /* it has left the order */
			continue;
		unsigned *before = &last[m->key[2] - '0'];
		check(n >= *before, "ran out of order", m->id);
		*before = n;
	}
	record_free(&r);
}

/* With on_retry "pass" only those that never said RETRY keep their order. */
static void check_order(void)
{
	char *wrong = env_text(&e,
	    "SELECT id FROM (SELECT id, LAG(id) OVER (PARTITION BY `key` ORDER BY seq) AS before_it"
	    " FROM effects WHERE `key` <> '' AND (%d OR id NOT IN (SELECT id FROM slow))) o"
	    " WHERE before_it > id LIMIT 1",
	    holds);
	check(wrong[0] == '\0', "is out of order", wrong);
	free(wrong);
	wrong = env_text(&e, "SELECT id FROM effects WHERE body <> RPAD(id, %d, 'x') LIMIT 1",
	    spilled ? BODY : (int) strlen(messages[0].id));
	check(wrong[0] == '\0', "has another body", wrong);
	free(wrong);
}

/* --- one seed ------------------------------------------------------------------------------------ */

/* The consumers connect through the proxies; the test does not. */
static void swap_ports(void)
{
	int64_t *const ports[] = { &e.settings.mysql.port, &e.settings.rabbitmq.port };
	for (int i = 0; i < 2; i++)
		*ports[i] = *ports[i] == doors[i].port ? doors[i].server : doors[i].port;
}

static void configure(void)
{
	char queue[128], consumer[128], handler[1024] = PLUGIN;
	holds = seed % 4 != 0;
	external = seed % 3 == 0;
	spilled = seed % 2 == 0;
	if (external)
		exec_handler(&e, handler, sizeof(handler), "");

	/* Without ON_ERROR_ATTEMPT, the last failures of an external handler would wait for a success that never comes. */
	unsigned batch_max = seed % 5 == 1 ? 1 : 1 + draw(OF_SEED, 0, 1, 12);
	(void) snprintf(queue, sizeof(queue), "%s%s\"max_attempts\":%d,\"batch_max\":%u",
	    holds ? "" : ON_RETRY_PASS ",", external ? ON_ERROR_ATTEMPT "," : "", MAX_ATTEMPTS, batch_max);
	(void) snprintf(consumer, sizeof(consumer), "\"workers\":%u,\"lease\":\"1s\",\"prefetch\":20%s",
	    1 + draw(OF_SEED, 0, 0, 3), spilled ? ",\"memory\":0" : "");
	swap_ports();
	consumer_config(&e, &(setup){ .queue = queue, .consumer = consumer, .handler = handler });
	swap_ports();
	tell("%s, %s, %s\n", queue, consumer, external ? "exec" : "plugin");
}

static void forget_all(void)
{
	static const char *const tables[] = { "effects", "slow", "message_inbox", "message_deferred" };
	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++)
		env_sql(&e, "DELETE FROM %s", tables[i]);
	for (unsigned n = 0; n < MESSAGES; n++) {
		invent(n);
		if (strncmp(messages[n].order, "until", 5) == 0)
			env_sql(&e, "INSERT INTO slow VALUES ('%s')", messages[n].id);
	}
}

static void run_seed(void)
{
	size_t len;
	arrived in_parking = { 0 };
	fleet f = { .count = 1 + (int) draw(OF_SEED, 0, 2, 2) };
	trace = open_memstream(&story, &len);
	faults = 0;
	gate_set(&doors[0], true);
	gate_set(&doors[1], true);
	forget_all();
	configure();
	rough_times(&f);
	bool done = calm_and_stop(&f, &in_parking);
	for (int i = 0; i < MESSAGES; i++)
		check_message(&messages[i], &in_parking);
	check(done, "stalls", "something");
	if (external)
		check_runs();
	else
		check_order();
	(void) fclose(trace);
	if (getenv("RELMQ_STORY") != NULL)
		(void) fprintf(stderr, "seed %u\n%s", seed, story);
	free(story);
	arrived_free(&in_parking);
}

Test(consumer_random, one_effect_or_parked_and_in_order, .timeout = 36000)
{
	unsigned first = chance_setting("RELMQ_SEED", 1);
	unsigned count = chance_setting("RELMQ_SEEDS", getenv("RELMQ_SEED") != NULL ? 1 : SEEDS);
	consumer_open(&e, &(setup){ .keeps_order = true });
	env_sql(&e, "CREATE TABLE slow (id VARBINARY(255) PRIMARY KEY)");
	gate_start(&doors[0], e.settings.mysql.port);
	gate_start(&doors[1], e.settings.rabbitmq.port);
	for (seed = first; seed < first + count; seed++)
		run_seed();
	gate_stop(&doors[0]);
	gate_stop(&doors[1]);
	consumer_close(&e);
}
