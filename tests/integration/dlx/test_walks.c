/* test_walks.c - walks and sessions, called directly: a message leaves its parking queue or its row only when it has
 * arrived elsewhere. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "dlx/parking/holder.h"
#include "dlx/table/parked_table.h"
#include "dlx/table/row_walk.h"
#include "support/env/testenv.h"

static env e;
static relmq__error err;
static relmq__walk walk;
static char parked[128];

static relmq__decision replay_all(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	(void) arg;
	(void) msg;
	(void) what;
	return RELMQ__REPLAY;
}

static void start(void)
{
	env_open(&e);
	(void) snprintf(parked, sizeof(parked), "%s.parked", e.queue);
	walk = (relmq__walk){
		.settings = &e.settings.rabbitmq, .queue = e.queue, .decide = replay_all, .limit = RELMQ__LIMIT_IGNORE
	};
}

static void stop(void)
{
	env_delete_queue(&e, parked);
	env_close(&e);
}

TestSuite(walks, .init = start, .fini = stop, .timeout = 60);

/* --- rows ------------------------------------------------------------------------------------- */

static int revivals_left;

static relmq_code revive(void *arg, relmq__error *why)
{
	(void) arg;
	if (revivals_left-- > 0)
		return RELMQ_OK;
	*why = (relmq__error){ .code = RELMQ_EDB };
	return why->code;
}

/* The rows get the ids from 1 on. Only the queue `orders` exists. */
static void put_rows(int count, const char *headers)
{
	env_sql(&e,
	    "INSERT INTO message_parked (queue, reason, properties, headers, payload) WITH RECURSIVE n (i) AS"
	    " (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT 'orders', 'timeout', '{}', '%s', i FROM n",
	    count, headers);
	env_sql(&e, "UPDATE message_parked SET digest = id, parked_at = FROM_UNIXTIME(1)");
	env_sql(&e, "REPLACE INTO relmq_binding VALUES ('orders', 'shop', '#')");
}

static relmq_code walk_rows(size_t count, int revivals)
{
	static relmq__chosen rows[RELMQ__TAKE_MAX + 3];
	relmq__row_source from = { &e.settings, &e.db, .changes = true, .revive = revive };
	e.settings.broker = RELMQ__BROKER_NONE;
	revivals_left = revivals;
	walk.queue = "orders";
	for (size_t i = 0; i < count; i++)
		rows[i] = (relmq__chosen){ .handle = i + 1, .born_us = 1000000 };
	return relmq__row_walk_run(&walk, &from, rows, count, &err);
}

static void expect_rows(int64_t waiting, int64_t arrived)
{
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_parked WHERE replayed_at IS NULL"), waiting);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_deferred"), arrived);
}

/* The session is revived before the read, before the claim, and before the mark. */
Test(walks, a_row_stays_if_its_session_cannot_be_revived, QUICK)
{
	put_rows(1, "{}");
	for (int revivals = 0; revivals < 3; revivals++) {
		cr_expect_eq(walk_rows(1, revivals), RELMQ_EDB);
		expect_rows(1, revivals == 2);
	}
}

/* The first portion gives up one origin. The second has a row of that origin, one of none, and one of a good one. */
Test(walks, a_row_passes_those_whose_origin_refuses_or_is_not_known, QUICK)
{
	put_rows(RELMQ__TAKE_MAX + 3, "{\"x-relmq-exchange\": \"gone\", \"x-relmq-routing-key\": \"k\"}");
	env_sql(&e, "UPDATE message_parked SET headers = '{}' WHERE id = %d", RELMQ__TAKE_MAX + 2);
	env_sql(&e, "UPDATE message_parked SET headers = REPLACE(headers, 'gone', 'shop') WHERE id = %d",
	    RELMQ__TAKE_MAX + 3);
	walk.to.kind = RELMQ__TO_ORIGIN;
	cr_expect_eq(walk_rows(RELMQ__TAKE_MAX + 3, 99), RELMQ_EBROKER);
	cr_expect_eq(walk.refused, RELMQ__TAKE_MAX);
	expect_rows(RELMQ__TAKE_MAX + 2, 1);
	cr_expect_eq(
	    env_number(&e, "SELECT id FROM message_parked WHERE replayed_at IS NOT NULL"), RELMQ__TAKE_MAX + 3);
}

/* --- the parking queue ------------------------------------------------------------------------ */

/* Each letter is a message. */
static void park(const char *letters)
{
	env_declare(&e, parked, NULL);
	for (; *letters != '\0'; letters++)
		env_publish(&e, parked, (char[]){ *letters, '\0' }, NULL, letters, 1);
}

/* Empties the queue. */
static void expect_queue(const char *queue, const char *letters)
{
	char got[32] = "";
	EVENTUALLY(SOON_MS, env_ready(&e, queue) >= (int64_t) strlen(letters));
	relmq__msg *m;
	for (size_t i = 0; i < sizeof(got) - 1 && (m = env_get(&e, queue)) != NULL; i++) {
		got[i] = *(char *) m->body.bytes;
		relmq__msg_free(m);
	}
	cr_expect_str_eq(got, letters);
}

/* Message x comes from a queue that is gone, and g from the work queue. The origin of the others is not known. */
static relmq__decision replay_to_origin(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	char letter = *(char *) msg->body.bytes;
	relmq__parked *origin = (relmq__parked *) what;
	(void) arg;
	origin->exchange = letter == 'x' || letter == 'g' ? "" : NULL;
	origin->routing_key = letter == 'g' ? e.queue : e.name;
	return RELMQ__REPLAY;
}

Test(walks, a_message_passes_those_whose_origin_refuses_or_is_not_known)
{
	park("xxxxxxxxxxxxxxxxxxxxug");
	env_declare(&e, e.queue, NULL);
	walk.to.kind = RELMQ__TO_ORIGIN;
	walk.decide = replay_to_origin;
	walk.rate = 50; /* the walk reads the refusals while it waits for its turn */
	cr_expect_eq(relmq__walk_run(&walk, &err), RELMQ_EBROKER);
	cr_expect(walk.refusals, "%s", err.text);
	expect_queue(e.queue, "g");
	expect_queue(parked, "xxxxxxxxxxxxxxxxxxxxu");
}

static relmq__parking session;

static void open_session(const char *letters)
{
	park(letters);
	cr_assert_eq(relmq__parking_open(&session, walk.settings, e.queue, &err), RELMQ_OK, "%s", err.text);
	session.portion = 1;
}

/* Returns the message's tag. Afterwards the connection seems to have fetched all the blocks that it may. */
static uint64_t fetch_last_block(void)
{
	relmq__msg *m;
	uint64_t tag;
	cr_assert_eq(relmq__parking_next(&session, &m, &tag, &err), RELMQ_OK, "%s", err.text);
	cr_assert_not_null(m); /* not lost */
	relmq__msg_free(m);
	fetcher(&session)->blocks += 1000;
	return tag;
}

static void ack(uint64_t tag)
{
	relmq__parking_done(&session, tag);
	cr_assert_eq(relmq__parking_flush(&session, true, &err), RELMQ_OK, "%s", err.text);
}

Test(walks, only_a_connection_whose_messages_are_all_acked_is_closed_early, QUICK)
{
	open_session("abcd");
	ack(fetch_last_block());
	uint64_t b = fetch_last_block();
	cr_expect_eq(session.holder_count, 1, "no message was held, so no order was at stake");
	(void) fetch_last_block();
	ack(b);
	ack(fetch_last_block());
	cr_assert_eq(session.holder_count, 3);
	cr_expect(session.holders[0]->conn.state == NULL && session.holders[1]->conn.state != NULL);
	relmq__parking_close(&session);
	expect_queue(parked, "c");
}

/* The first connection gets a socket that is silent, and on which each write fails. */
Test(walks, an_ack_that_cannot_be_written_leaves_its_message_parked)
{
	int ends[2];
	open_session("ab");
	uint64_t a = fetch_last_block();
	uint64_t b = fetch_last_block();
	relmq__parking_done(&session, a);
	relmq__parking_done(&session, b);
	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	cr_assert(shutdown(ends[0], SHUT_WR) == 0 && dup2(ends[0], relmq__conn_fd(&session.holders[0]->conn)) >= 0);
	cr_expect_eq(relmq__parking_flush(&session, true, &err), RELMQ_EBROKER);
	cr_expect_eq(relmq__parking_flush(&session, true, &err), RELMQ_OK, "the other connection still acks");
	cr_expect(session.lost);
	cr_assert(close(ends[0]) == 0 && close(ends[1]) == 0);
	relmq__parking_close(&session);
	expect_queue(parked, "a");
}
