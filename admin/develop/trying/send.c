/* admin/develop/trying/send.c - `relmq send`: makes sure that a queue would get the message, and writes it to the
 * outbox. */
#include <string.h>

#include "admin/admin.h"
#include "admin/develop/trying/message.h"
#include "admin/develop/trying/queues.h"
#include "admin/develop/trying/wait.h"
#include "admin/health/inspect/no_route.h"
#include "base/cell.h"
#include "base/error.h"
#include "base/fit.h"
#include "db/times.h"
#include "mq/topology.h"
#include "outbox/batch.h"
#include "program/program.h"
#include "json/write.h"

enum { LOCK_WAIT_S = 5, TIMEOUT_MS = 30000 };

/* --- the destination ------------------------------------------------------------------------- */

/* Asks the broker for a queue or exchange that relmq does not know: another program may have declared it. A refusal for
 * a missing right, or for an exclusive queue or one that is down, counts as found. */
static relmq_code ask_broker(const relmq__settings *s, const relmq__msg *m, bool *found, relmq__error *err)
{
	relmq__conn conn = { 0 };
	relmq__queue_info info;

	relmq_code code = relmq__conn_open_any(&conn, &s->rabbitmq, "relmq send", err);
	if (code != RELMQ_OK)
		return code;

	code = m->exchange.len > 0 ? relmq__exchange_inspect(&conn, m->exchange.bytes, err)
	                           : relmq__queue_inspect(&conn, m->routing_key.bytes, &info, err);
	relmq__conn_close(&conn, true);

	*found = code == RELMQ_OK || err->native == AMQP_ACCESS_REFUSED || err->native == AMQP_RESOURCE_LOCKED ||
	    err->native == RELMQ__QUEUE_DOWN;
	return *found || err->native == AMQP_NOT_FOUND ? RELMQ_OK : code;
}

/* Refuses a message that no queue would get: its row would be refused again and again, and hold its key. Returns an
 * exit status. */
static int choose_queues(relmq__known_queues *k, const relmq__settings *s, const relmq_msg *msg, bool force)
{
	char why[RELMQ__ERROR_TEXT_SIZE];
	relmq__error err = {};
	const relmq__msg m = { .exchange = amqp_cstring_bytes(msg->exchange != NULL ? msg->exchange : ""),
		.routing_key = amqp_cstring_bytes(msg->routing_key) };

	bool routed = relmq__routes_choose(&k->routes, &m) > 0, found = routed || force;
	relmq_code code = found || s->broker == RELMQ__BROKER_NONE ? RELMQ_OK : ask_broker(s, &m, &found, &err);
	if (found && !routed && !force && m.exchange.len > 0)
		relmq__no_route_warn(stderr, s, &(relmq__bindings){ 0 }, msg->exchange, msg->routing_key);
	if (found)
		return RELMQ__EXIT_OK;

	const char *hint = m.exchange.len == 0 ? relmq__known_queues_hint(k, msg->routing_key) : "";
	if (m.exchange.len == 0)
		(void) relmq__fit_text(why, sizeof(why), "there is no queue %s", msg->routing_key);
	else if (s->broker == RELMQ__BROKER_NONE)
		relmq__routes_explain(&k->routes, &m, why, sizeof(why));
	else
		(void) relmq__fit_text(why, sizeof(why), "there is no exchange %s", msg->exchange);

	if (code != RELMQ_OK)
		(void) relmq__program_fail(
		    "send: nothing was written, because relmq does not know %s, and cannot ask the"
		    " broker (%s); --force writes without asking%s",
		    m.exchange.len > 0 ? msg->exchange : msg->routing_key, err.text, hint);
	else
		(void) relmq__program_fail("send: nothing was written, because %s%s", why, hint);
	return code != RELMQ_OK ? RELMQ__EXIT_FAILED : RELMQ__EXIT_USAGE;
}

/* --- writing --------------------------------------------------------------------------------- */

/* `id` stays empty unless the COMMIT was sent. */
static relmq_code write_message(relmq__db *db, const relmq_msg *msg, char id[RELMQ_ID_SIZE], relmq__error *err)
{
	relmq_outbox *writer = NULL;

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_open(&writer, db->mysql, NULL, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_add(writer, msg, id, err);

	relmq_outbox_close(writer);
	return relmq__db_finish(db, code, err);
}

static void print_written(const relmq_msg *msg, const char *id)
{
	char delay[RELMQ__DURATION_SIZE];
	bool to_exchange = msg->exchange != NULL && msg->exchange[0] != '\0';

	(void) printf("wrote message ");
	relmq__cell_print_whole(stdout, id, strlen(id));
	(void) printf(to_exchange ? " for exchange " : " for queue ");
	if (to_exchange) {
		relmq__cell_print_whole(stdout, msg->exchange, strlen(msg->exchange));
		(void) printf(", routing key ");
	}
	relmq__cell_print_whole(stdout, msg->routing_key, strlen(msg->routing_key));

	relmq__duration_text(msg->delay_ms, delay);
	(void) printf("%s%s\n", msg->delay_ms > 0 ? ", due in " : "", msg->delay_ms > 0 ? delay : "");
	(void) fflush(stdout);
}

static int write_and_wait(relmq__wait *w, const relmq_msg *msg, const relmq__args *a)
{
	char id[RELMQ_ID_SIZE] = "";
	relmq__buf json = { 0 };
	relmq__error err = {};

	relmq_code code = relmq__db_number(w->db, 0, &w->written_us, &err, "SELECT " RELMQ__EPOCH_US("NOW(6)"));
	if (code == RELMQ_OK)
		code = write_message(w->db, msg, id, &err);
	if (code != RELMQ_OK && id[0] != '\0')
		return relmq__program_fail("send: the message may be written: %s; repeat with --id %s", err.text, id);
	if (code != RELMQ_OK)
		return relmq__program_fail("send: nothing was written: %s%s", err.text,
		    err.native == ER_NO_SUCH_TABLE ? "; run `relmq setup`" : "");

	w->id = id;
	w->json = relmq__args_has(a, "--json") ? &json : NULL;
	if (w->json == NULL)
		print_written(msg, id);

	relmq__json_object(&json, NULL);
	relmq__json_id(&json, "msg_id", id);
	bool waits = relmq__args_has(a, "--wait") || relmq__args_has(a, "--timeout");
	int status = waits ? relmq__wait_for_message(w) : RELMQ__EXIT_OK;
	relmq__json_end_object(&json);
	if (w->json != NULL) {
		bool printed = relmq__json_put(&json, stdout);
		if (!printed)
			status = relmq__program_fail("send: the message is written, but memory ran out");
	}

	relmq__buf_free(&json);
	w->id = NULL;
	w->json = NULL;
	return status;
}

static int send_message(const relmq__settings *s, const relmq_msg *msg, const relmq__args *a)
{
	relmq__db db;
	relmq__known_queues known = { 0 };
	relmq__error err = {};
	relmq__wait w = { s, &db, &known.routes,
		.timeout_ms = relmq__args_number(a, "--timeout", TIMEOUT_MS + msg->delay_ms) };

	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = relmq__known_queues_read(&known, &db, s, &err);

	int status = code == RELMQ_OK ? choose_queues(&known, s, msg, relmq__args_has(a, "--force"))
	                              : relmq__program_fail("send: nothing was written: %s", err.text);
	if (status == RELMQ__EXIT_OK)
		status = write_and_wait(&w, msg, a);

	relmq__known_queues_free(&known);
	relmq__db_close(&db);
	return status;
}

int relmq__admin_send(const relmq__settings *s, const relmq__args *a)
{
	relmq__typed_message m;
	int status = relmq__typed_message_read(&m, a);

	if (m.is_export)
		status =
		    relmq__program_misuse("send: %s is an export of parked messages, which relmq parked import takes;"
		                          " --content-type sends it as a payload",
		        m.source);

	if (status == RELMQ__EXIT_OK)
		status = relmq__typed_message_build(&m, a);
	if (status == RELMQ__EXIT_OK)
		status = send_message(s, &m.msg, a);

	relmq__typed_message_free(&m);
	return status;
}
