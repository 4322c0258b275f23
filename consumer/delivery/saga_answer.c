/* consumer/delivery/saga_answer.c - reads the role from a message's id, and builds one INSERT for the answers of a
 * batch. */
#include "consumer/delivery/saga_answer.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/utf8.h"
#include "base/uuid.h"
#include "outbox/parent.h"
#include "outbox/saga_rows.h"
#include "records/saga/saga.h"
#include "spans/span.h"

enum { STATEMENT_BYTES = 256 << 10 }; /* of one INSERT; well below any usual max_allowed_packet */

/* --- recognising -------------------------------------------------------------------------- */

/* What follows the header's value at the start of `id`; NULL: `id` does not start with that value. */
static const char *after(const char *id, const relmq_delivery *d, const char *header)
{
	amqp_bytes_t value = relmq__msg_header_bytes(d->msg, header);
	bool starts = value.len > 0 && value.len <= strlen(id) && memcmp(id, value.bytes, value.len) == 0;
	return starts ? id + value.len : NULL;
}

static const char *after_slash(const char *id, const relmq_delivery *d, const char *header)
{
	return id != NULL && id[0] == '/' ? after(id + 1, d, header) : NULL;
}

relmq__saga_role relmq__participant_role(const relmq_delivery *d)
{
	if ((d->msg->props._flags & AMQP_BASIC_REPLY_TO_FLAG) == 0 || d->msg->props.reply_to.len == 0)
		return RELMQ__ROLE_NONE;

	const char *id = relmq_delivery_id(d);
	size_t len = relmq__delivery_id_bytes(d).len;
	const char *rest = after_slash(after(id, d, RELMQ__SAGA_H_ID), d, RELMQ__SAGA_H_NAME);
	if (rest == NULL || strlen(id) != len || !relmq__utf8_ok(id, len))
		return RELMQ__ROLE_NONE;
	if (strcmp(rest, "/undo") == 0)
		return RELMQ__ROLE_SAGA_UNDO;

	rest = after_slash(rest, d, RELMQ__SAGA_H_STEP);
	if (rest != NULL && rest[0] == '\0')
		return RELMQ__ROLE_COMMAND;
	return rest != NULL && strcmp(rest, "/undo") == 0 ? RELMQ__ROLE_STEP_UNDO : RELMQ__ROLE_NONE;
}

/* --- answering ---------------------------------------------------------------------------- */

relmq_code relmq__participant_take_reply(relmq_delivery *d, const json_t *reply, relmq__error *err)
{
	if (d->saga.role != RELMQ__ROLE_COMMAND || reply == NULL || json_is_null(reply))
		return RELMQ_OK;

	const char *text = json_string_value(reply);
	if (text == NULL || strlen(text) != json_string_length(reply) || strlen(text) > RELMQ__SAGA_REPLY_MAX)
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "reply: must be text of at most %d bytes", RELMQ__SAGA_REPLY_MAX);

	free(d->saga.reply);
	d->saga.reply = strdup(text);
	return d->saga.reply != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

static const char *word_of(const relmq_delivery *d, bool succeeded)
{
	if (d->saga.role == RELMQ__ROLE_COMMAND)
		return succeeded ? RELMQ__SAGA_ANSWER_DONE : RELMQ__SAGA_ANSWER_FAILED;
	return succeeded ? RELMQ__SAGA_ANSWER_UNDONE : RELMQ__SAGA_ANSWER_UNDO_FAILED;
}

/* Each answer has an id of its own, or `failed` would make a later `done` a duplicate. */
static const char *make_id(const relmq_delivery *d, char uuid[RELMQ__UUID_SIZE], char child[RELMQ_ID_SIZE])
{
	if (relmq__uuid7(uuid) != 0)
		return NULL;
	relmq__outbox_set_parent(relmq_delivery_id(d));
	const char *id = relmq__outbox_child_id(uuid, child);
	relmq__outbox_set_parent(NULL);
	return id;
}

static relmq__outbox_header trace_header(const relmq_delivery *d, int h)
{
	return (relmq__outbox_header){ relmq__context_names[h],
		.text = relmq__spans_on() ? relmq__context_of(d->msg, h) : NULL };
}

static void add_row(relmq__buf *sql, const relmq_delivery *d, bool succeeded)
{
	char uuid[RELMQ__UUID_SIZE], child[RELMQ_ID_SIZE];
	const char *id = relmq_delivery_header(d, RELMQ__SAGA_H_ID),
	           *name = relmq_delivery_header(d, RELMQ__SAGA_H_NAME);
	const relmq__outbox_header headers[] = { { RELMQ__SAGA_H_ANSWER, .text = word_of(d, succeeded) },
		{ RELMQ__SAGA_H_ID, .text = id }, { RELMQ__SAGA_H_NAME, .text = name },
		{ RELMQ__SAGA_H_STEP, .text = relmq_delivery_header(d, RELMQ__SAGA_H_STEP) },
		trace_header(d, RELMQ__TRACEPARENT), trace_header(d, RELMQ__TRACESTATE),
		{ succeeded ? RELMQ__SAGA_H_REPLY : RELMQ__SAGA_H_REASON,
		    .text = succeeded ? d->saga.reply : d->reason } };

	/* The business key is "SAGA_ID/SAGA_NAME", with which the id of a command begins. */
	amqp_bytes_t key = { strlen(id) + 1 + strlen(name), (void *) relmq_delivery_id(d) };
	relmq__outbox_add_answer(sql,
	    &(relmq__answer_row){ make_id(d, uuid, child), key, d->msg->props.reply_to, headers,
	        sizeof(headers) / sizeof(headers[0]), RELMQ__SAGA_REPLY_MAX });
}

/* One INSERT with as many answers as fit, from ds[*next] on. False: those deliveries have no answers. */
static bool build(relmq__buf *sql, relmq_delivery *const *ds, size_t n, bool succeeded, size_t *next)
{
	relmq__buf_reset(sql);
	for (; *next < n && sql->len < STATEMENT_BYTES; ++*next)
		if (ds[*next]->saga.role != RELMQ__ROLE_NONE)
			add_row(sql, ds[*next], succeeded);
	return sql->len > 0 || sql->failed;
}

static relmq_code write_answers(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, bool succeeded, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t next = 0; next < n && code == RELMQ_OK;)
		if (build(sql, ds, n, succeeded, &next))
			code = relmq__db_run(db, sql, NULL, err);
	return code;
}

void relmq__participant_add_answers(relmq__multi_query *multi, relmq__buf *sql, relmq_delivery *const *ds, size_t n)
{
	for (size_t next = 0; next < n;)
		if (build(sql, ds, n, true, &next))
			(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);
}

relmq_code relmq__participant_succeeded(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	return write_answers(db, sql, ds, n, true, err);
}

relmq_code relmq__participant_failed(relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err)
{
	return write_answers(db, sql, &d, 1, false, err);
}
