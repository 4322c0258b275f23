/* test_publisher_random.c - the relay against a broker that confirms, refuses, breaks off and
 * falls silent at random, while its leases run out or are taken from it. random_model.h judges the relay.
 *
 * What the broker decides follows from the seed, the row and how often it came; when that
 * happens does not. One seed again, and shorter until it passes:
 *   RELMQ_SEED=7 RELMQ_STEPS=40 ./dev test -R publisher_random
 * More of them: RELMQ_SEEDS=500. What happened, of one that passes too: RELMQ_STORY=1. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "integration/publisher/random_model.h"
#include "publisher/relay.h"
#include "support/env/testchance.h"
#include "support/fakes/fakebroker.h"
#include "support/outbox/testoutbox.h"

enum {
	SEEDS = 10,
	PIPELINED_SEEDS = 4,
	BATCHES = 3, /* the rows are written in this many batches */
	KEYS = 6,
	FEW_KEYS = 2, /* for half of the seeds, so that many rows of each key are read ahead */
	DESTINATIONS = 3,
	DOWN_FROM = 10, /* with breakers, a destination refuses all between these publishes */
	DOWN_UNTIL = 120,
	STEPS = 250, /* publishes, after which the broker behaves */
	ROUGH_MS = 2500,
	STALLED_MS = 30000,
	RATE = 200, /* a second, of every seventh seed */
	LEASE_MS = 1000,
	LARGE = 20000,        /* bytes of one row in eight, of every third seed, ... */
	SMALL_WINDOW = 65536, /* ... and what may be in flight then                  */
	TICK_MS = 2
};

typedef enum { ACK, NACK, RETURN_ACK, RETURN_NACK } outcome;

static env e;
static fake f;

/* --- chance ---------------------------------------------------------------------------------- */

typedef enum { OF_ROW, OF_PUBLISH, OF_EVENT, OF_TICK, OF_CHOICE } question;

static unsigned draw(question what, unsigned a, unsigned b, unsigned below)
{
	return chance(m.seed, what, a, b, below);
}

/* --- the broker ---------------------------------------------------------------------------------- */

static void end_session(session_end how, const char *what)
{
	model_tell("  session %d ends: %s\n", fake_session(&f), what);
	m.ends[fake_session(&f)] = how;
	m.open_count = 0;
}

static outcome plan(const row *r)
{
	if (m.calm)
		return ACK;
	if (m.breakers && r->destination == 0 && m.published >= DOWN_FROM && m.published < DOWN_UNTIL)
		return RETURN_ACK;
	unsigned x = draw(OF_PUBLISH, (unsigned) (r - m.rows), (unsigned) r->publishes, 100);
	if (r->unlucky)
		x = 80 + x % 20;
	return x < 80 ? ACK : x < 88 ? NACK : x < 96 ? RETURN_ACK : RETURN_NACK;
}

static void note_answer(row *r, outcome v)
{
	static const char *const names[] = { "ack", "nack", "return, ack", "return, nack" };
	model_tell("  %s: %s\n", r->id, names[v]);
	r->answered = true;
	r->refused = v != ACK;
	if (v == ACK)
		r->acked_in = r->session;
}

static void forget_open(size_t i)
{
	m.open[i] = m.open[--m.open_count];
}

/* Answers all open publishes up to a tag at once, if their outcome is the same. */
static bool answer_multiple(const fake_publish *p, outcome v)
{
	for (size_t i = 0; i < m.open_count; i++)
		if (m.open[i]->tag <= p->tag && plan(model_row_of(m.open[i])) != v)
			return false;
	if (m.swallowed != NULL && m.swallowed->session == p->session)
		return false;
	if (v > NACK || !fake_confirm(&f, p, true, v == ACK))
		return false;
	for (size_t i = m.open_count; i-- > 0;) {
		if (m.open[i]->tag > p->tag)
			continue;
		note_answer(model_row_of(m.open[i]), v);
		forget_open(i);
	}
	return true;
}

static void answer_one(unsigned chance)
{
	size_t i = chance % m.open_count;
	const fake_publish *p = m.open[i];
	outcome v = plan(model_row_of(p));
	if (chance % 3 == 0 && answer_multiple(p, v))
		return;
	if (v >= RETURN_ACK)
		(void) fake_return(&f, p, 312, "NO_ROUTE");
	if (fake_confirm(&f, p, false, v == ACK || v == RETURN_ACK)) {
		note_answer(model_row_of(p), v);
		forget_open(i);
	}
}

static void answer_some(unsigned chance)
{
	unsigned count = m.calm ? ROWS : chance % 5;
	for (unsigned i = 0; i < count && m.open_count > 0; i++)
		answer_one(draw(OF_CHOICE, chance, i, 1 << 20));
}

/* A fault hits the connection about once in a dozen publishes. */
static void strike(unsigned event)
{
	if (m.swallowed != NULL && m.swallowed->session == fake_session(&f))
		return; /* the relay ends this session */
	if (event < 2) {
		end_session(TORN, "reset");
		fake_reset(&f);
	} else if (event < 4) {
		end_session(READ, "hung up");
		fake_hang_up(&f);
	} else if (event < 5) {
		(void) fake_close_connection(&f, 320, "CONNECTION_FORCED");
		end_session(READ, "connection closed, 320");
	} else if (event < 7) {
		int code = event == 5 && m.breakers ? 403 : 541; /* a 403 pauses a destination */
		(void) fake_close_channel(&f, code, "an outage");
		end_session(READ, "channel closed, an outage");
	} else if (event < 9 && m.blocked_until == 0) {
		model_tell("  blocked\n");
		(void) fake_blocked(&f, true);
		m.blocked_until = m.ticks + 1 + draw(OF_CHOICE, m.published, 0, 40);
	} else if (event < 20 && m.swallows > 0 && m.open_count > 0) {
		m.swallowed = m.open[0];
		model_tell("  %s: never\n", m.swallowed->id);
		forget_open(0);
		m.swallows--;
	}
}

static void kill_for(row *r)
{
	r->maybe++; /* charged if the relay had no other row in flight */
	if (r->killer == 501)
		(void) fake_close_connection(&f, r->killer, "your fault");
	else
		(void) fake_close_channel(&f, r->killer, "your fault");
	end_session(READ, r->id);
}

static void on_publish(void *arg, const fake_publish *p)
{
	row *r = model_row_of(p);
	(void) arg;
	if (p->tag == 1)
		model_begin_session(p->session);
	model_tell("%d/%d %s\n", p->session, (int) p->tag, p->id);
	model_count_refusal(r, r->session == p->session);
	model_check_publish(r, p->session);
	r->at = ++m.published;
	r->publishes++;
	r->session = p->session;
	r->answered = false;
	if (m.ends[p->session] != LIVE)
		return; /* the broker has already closed this session */
	if (r->killer != 0 && !m.calm) {
		kill_for(r);
		return;
	}
	if (m.open_count < ROWS) /* an earlier error has been reported */
		m.open[m.open_count++] = p;
	if (m.calm || draw(OF_EVENT, m.published, 1, 2) == 0)
		answer_some(draw(OF_EVENT, m.published, 2, 1 << 20));
	if (!m.calm)
		strike(draw(OF_EVENT, m.published, 0, 100));
}

/* Answers come also while nothing is published. */
static void tick(int64_t age_ms)
{
	fake_lock(&f);
	m.ticks++;
	m.calm = m.calm || m.published >= m.steps || age_ms > ROUGH_MS;
	if (m.blocked_until != 0 && (m.calm || m.ticks >= m.blocked_until)) {
		(void) fake_blocked(&f, false);
		m.blocked_until = 0;
	}
	answer_some(draw(OF_TICK, m.ticks, 0, 1 << 20));
	fake_unlock(&f);
}

/* --- the table ------------------------------------------------------------------------------------ */

/* A FAILED row failed before any later row of its key could be sent. */
static bool may_have_failed(const row *r)
{
	if (r->scheduled || r->impossible || r >= m.rows + ROWS / BATCHES)
		return false;
	for (const row *before = m.rows; before < r; before++)
		if (r->key >= 0 && before->key == r->key && !before->failed)
			return false;
	return true;
}

static void invent_row(int n)
{
	static const int codes[] = { 404, 406, 501 };
	row *r = &m.rows[n];
	unsigned i = (unsigned) n;
	unsigned kind = draw(OF_ROW, i, 0, 100);
	(void) snprintf(r->id, sizeof(r->id), "m-%06d", n);
	r->key =
	    draw(OF_ROW, i, 1, 5) == 0 ? -1 : (int) draw(OF_ROW, i, 2, draw(OF_ROW, ROWS, 1, 2) == 0 ? KEYS : FEW_KEYS);
	r->destination = (int) draw(OF_ROW, i, 6, DESTINATIONS);
	r->scheduled = draw(OF_ROW, i, 3, 7) == 0;
	r->impossible = kind < 4;
	r->unlucky = kind >= 4 && kind < 9;
	r->failed = draw(OF_ROW, i, 8, 2) == 0 && may_have_failed(r);
	r->sure = r->failed;
	r->killer = kind >= 9 && kind < 13 ? codes[draw(OF_ROW, i, 4, 3)] : 0;
}

static void write_batch(void)
{
	relmq__buf sql = { 0 };
	relmq__error err;
	size_t end = m.written + ROWS / BATCHES;
	relmq__buf_adds(&sql,
	    "INSERT INTO message_outbox"
	    " (msg_id, routing_key, payload, business_key, properties, status, retry_count,"
	    " next_retry_at) VALUES ");
	for (size_t i = m.written; i < end; i++) {
		const row *r = &m.rows[i];
		bool large = m.seed % 3 == 0 && draw(OF_ROW, (unsigned) i, 7, 8) == 0;
		relmq__buf_addf(
		    &sql, "%s('%s', 'q', REPEAT('x', %d), '", i > m.written ? "," : "", r->id, large ? LARGE : 8);
		if (r->key >= 0)
			relmq__buf_addf(&sql, "k-%d", r->key);
		relmq__buf_addf(&sql, "', %s, %d, %d, ", r->impossible ? "'{\"priority\":1000}'" : "NULL",
		    r->scheduled    ? RELMQ__SCHEDULED
		        : r->failed ? RELMQ__FAILED
		                    : RELMQ__PENDING,
		    r->failed);
		if (r->scheduled || r->failed)
			relmq__buf_addf(
			    &sql, "NOW(6) + INTERVAL %u MICROSECOND)", draw(OF_ROW, (unsigned) i, 5, 400000));
		else
			relmq__buf_adds(&sql, "NULL)");
	}
	fake_lock(&f);
	m.written = end; /* before the relay can see the rows */
	fake_unlock(&f);
	cr_assert_eq(relmq__db_run(&e.db, &sql, NULL, &err), RELMQ_OK, "%s", err.text);
	relmq__buf_free(&sql);
}

static void check_table(bool keep_sent)
{
	for (int n = 0; n < ROWS; n++) {
		row *r = &m.rows[n];
		model_count_refusal(r, false);
		int64_t state = env_number(&e,
		    "SELECT COALESCE((SELECT status * 10000 + retry_count FROM message_outbox"
		    " WHERE msg_id = '%s'), -1)",
		    r->id);
		bool gone = state < 0 && !keep_sent;
		model_check_row(r, gone ? RELMQ__SENT : (int) (state / 10000), (int) (state % 10000), !gone);
	}
}

/* --- one seed --------------------------------------------------------------------------------------- */

static relmq__relay relay;
static relmq__settings settings;
static relmq__error relay_error;

static void *relay_main(void *arg)
{
	relmq_code *code = arg;
	*code = relmq__relay_run(&relay, &settings, &relay_error);
	return NULL;
}

static bool all_ended(void)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status NOT IN (1, 3)") == 0;
}

/* Ends the leases of about half of the shards. Either the relay regains a lease directly, or another owner has it for
 * a moment and does nothing. */
static void take_leases(void)
{
	unsigned shards = draw(OF_TICK, m.ticks, 1, 1 << 16);
	bool robs = draw(OF_TICK, m.ticks, 2, 2) == 0;
	fake_lock(&f);
	m.robbed = m.robbed || robs;
	model_tell("  leases %04x are over%s\n", shards, robs ? ", and another's" : "");
	fake_unlock(&f);
	if (robs)
		env_sql(&e,
		    "UPDATE outbox_lease SET owner = 'robber', epoch = epoch + 1,"
		    " expires_at = NOW(6) + INTERVAL %u MICROSECOND WHERE %u >> shard & 1",
		    draw(OF_TICK, m.ticks, 3, 100000), shards);
	else
		env_sql(&e, "UPDATE outbox_lease SET expires_at = NOW(6) WHERE %u >> shard & 1", shards);
}

static void await_end(void)
{
	int64_t begin_ms = now_ms(), end_ms = deadline_ms(STALLED_MS);
	bool ended = false;
	while (!ended && m.wrong[0] == '\0' && now_ms() < end_ms) {
		pause_ms(TICK_MS);
		tick(now_ms() - begin_ms);
		if (m.ticks % 30 == 0 && m.written < ROWS)
			write_batch();
		if (m.seed % 4 == 3 && !m.calm && draw(OF_TICK, m.ticks, 4, 50) == 0)
			take_leases();
		ended = m.ticks % 10 == 0 && m.written == ROWS && all_ended();
	}
	if (!ended && m.wrong[0] == '\0')
		(void) snprintf(m.wrong, sizeof(m.wrong), "it stalls");
}

static void begin(unsigned seed, unsigned steps, bool keep_sent, bool pipelined)
{
	relmq__error err;
	memset(&m, 0, sizeof(m));
	memset(&f, 0, sizeof(f));
	memset(&relay, 0, sizeof(relay));
	m.seed = seed;
	m.steps = steps;
	m.ordered = pipelined || seed % 5 != 0;
	m.pipelined = pipelined;
	m.swallows = seed % 4 == 1;
	m.breakers = seed % 3 == 0 || m.swallows > 0; /* a silent destination is always paused */
	m.story = open_memstream(&m.trace, &m.trace_len);
	for (int n = 0; n < ROWS; n++)
		invent_row(n);
	f.on_publish = on_publish;
	fake_start(&f);
	e.settings.rabbitmq.port = f.port;
	env_config(&e,
	    "\"publisher\":{\"window\":%u,\"retry_delays\":[\"1ms\",\"5ms\"],\"max_attempts\":%d,"
	    "\"ordering\":\"%s\",\"confirm_timeout\":\"%ds\",\"breaker_after\":%d,\"breaker_pause\":\"20ms\","
	    "\"breaker_pause_max\":\"80ms\",\"keep_sent\":%s,\"rate_limit\":%d,"
	    "\"lease\":\"%dms\",\"window_bytes\":%d}",
	    1 + draw(OF_ROW, ROWS, 0, 20), MAX_ATTEMPTS,
	    pipelined       ? "pipelined"
	        : m.ordered ? "key"
	                    : "none",
	    m.swallows > 0 ? 1 : 20, m.breakers ? 3 : 0, keep_sent ? "true" : "false", seed % 7 == 0 ? RATE : 0,
	    seed % 4 == 3 ? LEASE_MS : 30 * LEASE_MS, seed % 3 == 0 ? SMALL_WINDOW : 8 << 20);
	cr_assert_eq(relmq__settings_load(&settings, e.config, &err), RELMQ_OK, "%s", err.text);
	env_sql(&e, "DELETE FROM message_outbox");
	write_batch();
}

static void run_seed(unsigned seed, unsigned steps, bool pipelined)
{
	pthread_t thread;
	relmq_code code = RELMQ_OK;
	bool keep_sent = seed % 2 == 0;
	begin(seed, steps, keep_sent, pipelined);
	cr_assert_eq(pthread_create(&thread, NULL, relay_main, &code), 0);
	await_end();
	relmq__relay_stop(&relay);
	(void) pthread_join(thread, NULL);
	fake_stop(&f);
	if (m.wrong[0] == '\0')
		check_table(keep_sent);
	if (m.wrong[0] == '\0' && relay.stats.gone != 0 && !m.robbed)
		(void) snprintf(m.wrong, sizeof(m.wrong), "a row was settled twice");
	relmq__relay_free(&relay);
	relmq__settings_free(&settings);
	(void) fclose(m.story);
	if (getenv("RELMQ_STORY") != NULL)
		(void) fprintf(stderr, "seed %u\n%s", seed, m.trace);
	/* Fails if a message was lost, doubled or reordered. */
	cr_assert(m.wrong[0] == '\0', "seed %u, %u publishes: %s\n%s", seed, m.published, m.wrong, m.trace);
	free(m.trace);
	cr_assert_eq(code, RELMQ_OK, "seed %u: %s", seed, relay_error.text);
}

/* Returns the publishes that joined a pipeline. */
static int run_seeds(unsigned seeds, bool pipelined)
{
	int joined = 0;
	unsigned first = chance_setting("RELMQ_SEED", 1);
	unsigned count = chance_setting("RELMQ_SEEDS", getenv("RELMQ_SEED") != NULL ? 1 : seeds);
	env_open(&e);
	for (unsigned seed = first; seed < first + count; seed++) {
		run_seed(seed, chance_setting("RELMQ_STEPS", STEPS), pipelined);
		joined += m.joined;
	}
	env_close(&e);
	return joined;
}

Test(random, nothing_is_lost_and_order_is_kept, .timeout = 3600)
{
	(void) run_seeds(SEEDS, false);
}

Test(random, with_a_distant_database, .timeout = 3600)
{
	cr_assert_eq(setenv("RELMQ_FAIL", "publisher.far_us=0", 1), 0);
	(void) run_seeds(PIPELINED_SEEDS, false);
}

/* A row may follow another at once, but only on its channel. Refusals are frequent, so the relay must not stay wary. */
Test(random, with_pipelines, .timeout = 3600)
{
	cr_assert_eq(setenv("RELMQ_FAIL", "publisher.no_pipeline_ms=0", 1), 0);
	cr_expect_gt(run_seeds(PIPELINED_SEEDS, true), 0);
}
