/* dlx/operate/transfer.c - moves the messages of a queue that is retired. A batch leaves its old place only after all
 * of it is confirmed, so a crash copies messages under their ids, and loses none. */
#include <stdlib.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"
#include "dlx/ladder/ladder.h"
#include "dlx/operate/operate.h"
#include "dlx/parking/resend.h"
#include "dlx/table/parked_table.h"
#include "mq/encode.h"
#include "mq/topology.h"
#include "outbox/moved.h"
#include "records/message/conflict.h"
#include "records/message/inbox.h"
#include "records/waiting/deferred_row.h"
#include "records/waiting/deferred_table.h"
#include "records/waiting/failure_table.h"

enum { BATCH = 50, RECEIVE_MS = 3000 };

/* Like RELMQ__SQL_HAS_OTHER_TYPE, for message_failure. */
#define COPY_HAS_OTHER_TYPE RELMQ__SQL_TYPES_DIFFER("copy_type_hash", "NULLIF(%u, 0)")

static void on_arrival(void *transfer, uint64_t tag, const relmq__msg *msg)
{
	(void) tag;
	(void) msg;
	((relmq__transfer *) transfer)->moved++;
}

static void on_wait(void *transfer)
{
	(void) transfer;
}

static relmq_code open_resend(relmq__transfer *t, relmq__resend *r, bool parks, relmq__error *err)
{
	*r = (relmq__resend){ .settings = t->broker,
		.parks = parks,
		.moves = !parks,
		.arrived = on_arrival,
		.meanwhile = on_wait,
		.arg = t };
	if (t->settings != NULL)
		relmq__resend_through(r, t->settings, t->db);
	return relmq__resend_init(r) ? RELMQ_OK : relmq__fail_nomem(err);
}

/* Asks whether the message is done in the old queue. The new queue may have another name in the inbox, and would then
 * run such a message again. If its id is done with another payload or type, the message is marked, so that the new
 * queue's consumer parks it as a conflict. */
static relmq_code find_effect(relmq__transfer *t, relmq__msg *m, int64_t *found, relmq__error *err)
{
	enum { NOT_DONE, SAME_PAYLOAD, OTHER_PAYLOAD };
	char name[RELMQ__INBOX_TEXT_SIZE], claim[RELMQ__INBOX_TEXT_SIZE];
	amqp_bytes_t id = m->props.message_id;
	uint64_t hash = relmq__payload_hash(m->body.bytes, m->body.len);
	if (!relmq__inbox_handler_name(name, t->inbox) || !relmq__inbox_handler_id(claim, id.bytes, id.len))
		return relmq__fail_nomem(err);

	int64_t answer = NOT_DONE;
	relmq_code code = relmq__db_number(t->db, NOT_DONE, &answer, err,
	    "SELECT IF(payload_hash <> %llu OR " RELMQ__SQL_HAS_OTHER_TYPE ", %d, %d) FROM message_inbox"
	    " WHERE state = " RELMQ__SQL_INBOX_DONE
	    " AND (consumer = %s:bytes AND msg_id = %.*s:bytes OR consumer = %s:bytes AND msg_id = %s:bytes)"
	    " ORDER BY 1 DESC LIMIT 1",
	    (unsigned long long) hash, relmq__type_hash(m), OTHER_PAYLOAD, SAME_PAYLOAD, t->inbox, RELMQ__BYTES(id),
	    name, claim);

	*found = answer == SAME_PAYLOAD;
	if (code == RELMQ_OK && answer == OTHER_PAYLOAD && !relmq__conflict_mark_reused_id(m, hash, hash))
		return relmq__fail_nomem(err);
	return code;
}

/* Asks whether a person has dropped the message: the new queue's own copy of it, under the name that both queues share,
 * or any copy after `m` was written. A message that was sent anew after the drop has a later x-relmq-created-us.
 * `last_copy_us` is that time for the copies which the row of `m` has counted, or 0. */
static relmq_code find_drop(relmq__transfer *t, const relmq__msg *m, int64_t last_copy_us, const char *to,
    bool is_parked, int64_t *found, relmq__error *err)
{
	long long created_us = relmq__msg_header_int(m, "x-relmq-created-us", 0);
	long long written_us = relmq__max(last_copy_us, created_us);
	bool may_be_copy = created_us != 0 && !is_parked && relmq__msg_header(m, "x-relmq-replayed") == NULL;
	if (!may_be_copy && !t->shares_inbox)
		return RELMQ_OK;

	return relmq__db_number(t->db, 0, found, err,
	    "SELECT 1 FROM message_failure WHERE consumer = %s:bytes AND msg_id = %.*s:bytes"
	    " AND state = " RELMQ__SQL_FAILURE_DROPPED " AND (%d AND queue = %s:bytes AND copy_created_us = %lld"
	    " OR %d AND copy_hash = %llu AND (" COPY_HAS_OTHER_TYPE ") IS NOT TRUE"
	    " AND " RELMQ__TIMESTAMP_US("state_at") " >= %lld)",
	    t->inbox, RELMQ__BYTES(m->props.message_id), t->shares_inbox, to, created_us, may_be_copy,
	    (unsigned long long) relmq__payload_hash(m->body.bytes, m->body.len), relmq__type_hash(m), written_us);
}

/* Sends `m` to the queue `to`, unless it has had its effect or was dropped there, and takes `m`. A parked message is
 * sent whatever the inbox says: a person must see it. */
static relmq_code send_on(
    relmq__transfer *t, relmq__resend *r, relmq__msg *m, int64_t last_copy_us, const char *to, relmq__error *err)
{
	int64_t done = 0;
	bool has_id = (m->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0 && m->props.message_id.len > 0;
	relmq_code code = has_id && !r->parks ? find_effect(t, m, &done, err) : RELMQ_OK;
	if (code == RELMQ_OK && done == 0 && has_id)
		code = find_drop(t, m, last_copy_us, to, r->parks, &done, err);
	if (code == RELMQ_OK && done == 0 && !r->parks && t->check != NULL)
		code = t->check(t->arg, m, err);

	if (code == RELMQ_OK && done == 0 && has_id)
		relmq__list_bytes(&t->ids, m->props.message_id.bytes, m->props.message_id.len);
	if (code == RELMQ_OK && done == 0)
		return relmq__resend_one(r, m, 0, &(relmq__address){ amqp_empty_bytes, amqp_cstring_bytes(to) }, err);

	t->done += (uint64_t) done;
	relmq__msg_free(m);
	return code == RELMQ_OK ? relmq__resend_tick(r, err) : code;
}

static relmq_code note_moved(relmq__transfer *t, relmq__error *err)
{
	bool notes = t->sent_to != NULL && (t->ids.len > 0 || t->ids.failed);
	relmq_code code = notes ? relmq__outbox_note_moved(t->db, &t->ids, t->sent_to, t->heir, err) : RELMQ_OK;
	relmq__buf_free(&t->ids);
	return code;
}

static relmq_code confirm(relmq__transfer *t, relmq__resend *r, relmq__error *err)
{
	relmq_code code = relmq__resend_settle(r, err);
	if (code == RELMQ_OK && r->refused > 0)
		return relmq__fail(err, RELMQ_EBROKER, 0, "%s", r->refusal.text);
	RELMQ_FAIL_POINT("transfer.confirmed");
	return code == RELMQ_OK ? note_moved(t, err) : code;
}

/* --- from the tables ---------------------------------------------------------------- */

enum { POSITION, PROPERTIES, HEADERS, PAYLOAD, COPIES, BORN };

static relmq_code send_row(
    relmq__transfer *t, relmq__resend *r, MYSQL_ROW row, const unsigned long *len, const char *to, relmq__error *err)
{
	int64_t last_copy_us = 0;
	if (relmq__field_number(row[COPIES]) > 0)
		last_copy_us = relmq__deferred_table_last_copy_us(t->db, strtoull(row[POSITION], NULL, 10));

	relmq__msg *m = relmq__msg_new();
	if (m != NULL &&
	    relmq__props_decode(
	        m, (amqp_bytes_t){ len[PROPERTIES], row[PROPERTIES] }, (amqp_bytes_t){ len[HEADERS], row[HEADERS] }) &&
	    relmq__msg_set_body(m, row[PAYLOAD], len[PAYLOAD]))
		return send_on(t, r, m, last_copy_us, to, err);

	relmq__msg_free(m);
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "the row of message_deferred at position %s cannot be read: restore or delete it", row[POSITION]);
}

/* Moves one batch of message_deferred to the queue `to`, and counts its rows in *count. */
static relmq_code move_rows(relmq__transfer *t, relmq__resend *r, const char *to, size_t *count, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__row_name moved[BATCH];
	*count = 0;

	relmq_code code = relmq__db_askf(t->db, &rows, err,
	    "SELECT position, properties, headers, payload, copies, " RELMQ__BORN_US(
	        "created_at") " FROM message_deferred"
	                      " FORCE INDEX (position) WHERE consumer = %s:bytes ORDER BY position LIMIT %d",
	    t->inbox, BATCH);

	for (MYSQL_ROW row; code == RELMQ_OK && *count < BATCH && (row = mysql_fetch_row(rows)) != NULL;) {
		moved[(*count)++] =
		    (relmq__row_name){ strtoull(row[POSITION], NULL, 10), strtoull(row[BORN], NULL, 10) };
		code = send_row(t, r, row, mysql_fetch_lengths(rows), to, err);
	}
	mysql_free_result(rows);

	if (code != RELMQ_OK || *count == 0)
		return code;
	code = confirm(t, r, err);
	return code == RELMQ_OK ? relmq__deferred_table_remove(t->db, t->inbox, moved, *count, err) : code;
}

/* In the new queue, the later messages of such a key would run before the parked one. */
static relmq_code refuse_placeholders(relmq__transfer *t, relmq__error *err)
{
	int64_t any = 0;
	relmq_code code = relmq__db_number(t->db, 0, &any, err,
	    "SELECT 1 FROM message_deferred d WHERE consumer = %s:bytes AND " RELMQ__SQL_IS_PLACEHOLDER("d") " LIMIT 1",
	    t->inbox);
	if (code != RELMQ_OK || any == 0)
		return code;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "parked messages hold their keys, whose order a move would break: first replay or drop them; see `relmq"
	    " parked list`");
}

relmq_code relmq__transfer_deferred(relmq__transfer *t, const char *to, relmq__error *err)
{
	relmq__resend r;
	relmq_code code = refuse_placeholders(t, err);
	if (code != RELMQ_OK)
		return code;

	code = open_resend(t, &r, false, err);
	for (size_t count = 1; code == RELMQ_OK && count > 0;)
		code = move_rows(t, &r, to, &count, err);
	relmq__resend_free(&r);
	return code;
}

relmq_code relmq__transfer_parked(relmq__transfer *t, const char *from, const char *to, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	size_t count = 0;
	relmq_code code = t->sent_to == NULL
	    ? RELMQ_OK
	    : relmq__db_askf(t->db, &rows, err,
	          "SELECT msg_id FROM message_parked WHERE replayed_at IS NULL AND msg_id IS NOT NULL"
	          " AND queue = %s:bytes"
	          " UNION SELECT msg_id FROM message_deferred WHERE %d AND consumer = %s:bytes",
	          from, t->shares_inbox, t->inbox);

	for (MYSQL_ROW row; code == RELMQ_OK && rows != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__list_bytes(&t->ids, row[0], mysql_fetch_lengths(rows)[0]);
		count++;
		if (count % BATCH == 0 || count == mysql_num_rows(rows))
			code = note_moved(t, err);
	}
	mysql_free_result(rows);

	return code == RELMQ_OK ? relmq__parked_table_move(t->db, from, to, err) : code;
}

/* --- from a queue ------------------------------------------------------------------- */

/* *tag stays as it is if no message comes: those of a retry tier of 0.7.0 may have expired since the count. */
static relmq_code receive(relmq__conn *c, const char *queue, relmq__msg *m, uint64_t *tag, relmq__error *err)
{
	amqp_envelope_t e;
	struct timeval wait = { .tv_sec = RELMQ_FAIL_PATIENT(RECEIVE_MS) / 1000 };
	amqp_maybe_release_buffers(c->state);

	relmq__conn_begin(c);
	amqp_rpc_reply_t reply = amqp_consume_message(c->state, &e, &wait, 0);
	relmq__conn_end(c);
	if (reply.reply_type != AMQP_RESPONSE_NORMAL)
		return reply.library_error == AMQP_STATUS_TIMEOUT ? RELMQ_OK
		                                                  : relmq__conn_fail_reply(c, reply, queue, err);

	*tag = e.delivery_tag;
	m->exchange = relmq__msg_bytes(m, e.exchange.bytes, e.exchange.len);
	m->routing_key = relmq__msg_bytes(m, e.routing_key.bytes, e.routing_key.len);
	bool copied = m->exchange.bytes != NULL && m->routing_key.bytes != NULL &&
	    relmq__msg_set_props(m, &e.message.properties) &&
	    relmq__msg_set_body(m, e.message.body.bytes, e.message.body.len);

	amqp_destroy_envelope(&e);
	return copied ? RELMQ_OK : relmq__fail_nomem(err);
}

/* Moves up to BATCH messages, and subtracts them from *left. *left becomes 0 if the queue is empty. */
static relmq_code move_batch(relmq__transfer *t, relmq__conn *c, relmq__resend *r, const char *from, const char *to,
    int64_t *left, relmq__error *err)
{
	uint64_t tag = 0;
	relmq_code code = RELMQ_OK;

	for (int i = 0; code == RELMQ_OK && *left > 0 && i < BATCH; i++) {
		uint64_t before = tag;
		relmq__msg *m = relmq__msg_new();
		if (m == NULL)
			return relmq__fail_nomem(err);

		code = receive(c, from, m, &tag, err);
		*left = tag != before ? *left - 1 : 0;

		if (code == RELMQ_OK && tag != before && !r->parks && !relmq__ladder_note_origin(m, to))
			code = relmq__fail_nomem(err);
		if (code == RELMQ_OK && tag != before)
			code = send_on(t, r, m, 0, to, err);
		else
			relmq__msg_free(m);
	}

	if (code != RELMQ_OK || tag == 0)
		return code;

	/* Until the ack, the prefetch lets no message of the next batch come, which the renewal would drop. */
	code = confirm(t, r, err);
	if (code == RELMQ_OK)
		code = relmq__conn_renew(c, NULL, NULL, err);
	if (code != RELMQ_OK)
		return code;

	relmq__conn_begin(c);
	int status = amqp_basic_ack(c->state, RELMQ__CHANNEL, tag, 1);
	relmq__conn_end(c);
	return status == AMQP_STATUS_OK ? RELMQ_OK : relmq__conn_fail_status(c, status, from, err);
}

/* The consumer is cancelled first, because the broker may allow only one on a channel. */
static relmq_code finish_acks(relmq__conn *c, const char *queue, relmq__error *err)
{
	relmq_code code = relmq__queue_cancel(c, err);
	return code == RELMQ_OK ? relmq__queue_finish_acks(c, queue, "relmq.retire", err) : code;
}

relmq_code relmq__transfer_queue(relmq__transfer *t, const char *from, const char *to, bool parks, relmq__error *err)
{
	relmq__resend r;
	relmq__conn c = { 0 };
	relmq__queue_info info = { 0 };

	relmq_code code = open_resend(t, &r, parks, err);
	if (code == RELMQ_OK)
		code = relmq__conn_open_idle(&c, t->broker, "relmq queue retire", err);
	if (code == RELMQ_OK)
		code = relmq__conn_take_long_headers(&c, err);
	if (code == RELMQ_OK)
		code = relmq__queue_inspect(&c, from, &info, err);
	if (code == RELMQ_OK && info.ready > 0)
		code = relmq__queue_consume(&c, from, BATCH, err);

	for (int64_t left = info.ready; code == RELMQ_OK && left > 0;)
		code = move_batch(t, &c, &r, from, to, &left, err);
	if (code == RELMQ_OK && info.ready > 0)
		code = finish_acks(&c, from, err);

	relmq__conn_close(&c, true);
	relmq__resend_free(&r);
	return code;
}
