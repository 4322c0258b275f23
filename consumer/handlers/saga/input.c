/* consumer/handlers/saga/input.c - turns a start, an answer or a time-out into an event, and a start into a plan. */
#include "consumer/handlers/saga/input.h"

#include <string.h>

#include "base/utf8.h"
#include "consumer/handlers/saga/headers.h"

enum { SHORT_MAX = 255 }; /* bytes of an AMQP short string */

static bool is_text(amqp_bytes_t b, size_t max)
{
	return b.len > 0 && b.len <= max && memchr(b.bytes, '\0', b.len) == NULL && relmq__utf8_ok(b.bytes, b.len);
}

/* NULL: the header is missing, empty, too long, or not text. */
static const char *text_header(const relmq_delivery *d, const char *name, size_t max)
{
	amqp_bytes_t b = relmq__msg_header_bytes(d->msg, name);
	return is_text(b, max) ? b.bytes : NULL;
}

static const char *read_start(relmq__saga_input *in, const relmq__saga_settings *kind, const relmq_delivery *d)
{
	in->id = relmq_delivery_id(d);
	in->name = kind->name;
	in->event = RELMQ__SAGA_ON_START;
	const char *wrong = relmq__saga_headers_check(d->msg);
	if (wrong != NULL)
		return wrong;
	if (!is_text(relmq__delivery_id_bytes(d), RELMQ__SAGA_ID_MAX))
		return "the message id of a start must be UTF-8 text of at most 150 bytes";
	if (relmq__delivery_key_bytes(d).len > SHORT_MAX)
		return "the business key of a start must have at most 255 bytes";
	return NULL;
}

static void read_reason(relmq__saga_input *in, const relmq_delivery *d)
{
	amqp_bytes_t reason = relmq__msg_header_bytes(d->msg, RELMQ__SAGA_H_REASON);
	if (reason.len == 0)
		return;
	size_t len = relmq__utf8_cut(reason.bytes, reason.len, RELMQ__SAGA_REASON_MAX);
	memcpy(in->reason, reason.bytes, len);
	relmq__utf8_mend(in->reason, len);
}

/* Later steps act on a reply, so a bad reply is neither cut nor left out. */
static bool read_reply(relmq__saga_input *in, const relmq_delivery *d)
{
	const amqp_field_value_t *v = relmq__msg_header(d->msg, RELMQ__SAGA_H_REPLY);
	in->reply = text_header(d, RELMQ__SAGA_H_REPLY, RELMQ__SAGA_REPLY_MAX);
	if (in->reply != NULL || v == NULL || v->kind == AMQP_FIELD_KIND_VOID)
		return true;
	return (v->kind == AMQP_FIELD_KIND_UTF8 || v->kind == AMQP_FIELD_KIND_BYTES) && v->value.bytes.len == 0;
}

static const char *read_answer(relmq__saga_input *in, const relmq_delivery *d)
{
	const char *answer = text_header(d, RELMQ__SAGA_H_ANSWER, SHORT_MAX);
	in->id = text_header(d, RELMQ__SAGA_H_ID, RELMQ__SAGA_ID_MAX);
	in->name = text_header(d, RELMQ__SAGA_H_NAME, RELMQ__SAGA_NAME_MAX);
	in->step = text_header(d, RELMQ__SAGA_H_STEP, RELMQ__SAGA_NAME_MAX);
	if (in->id == NULL || in->name == NULL || in->step == NULL)
		return "an answer must repeat the headers saga-id, saga-name and saga-step, as text";
	if (answer == NULL || !relmq__saga_event_of_header(answer, &in->event))
		return "the header saga-answer must be done, failed, undone or undo-failed";
	read_reason(in, d);
	return read_reply(in, d) ? NULL : "the header saga-reply must be UTF-8 text of at most 1024 bytes";
}

const char *relmq__saga_read(relmq__saga_input *in, const relmq__saga_settings *kind, const relmq_delivery *d)
{
	in->message_id = relmq_delivery_id(d);
	return relmq__msg_header(d->msg, RELMQ__SAGA_H_ANSWER) != NULL ? read_answer(in, d) : read_start(in, kind, d);
}

/* --- a new saga --------------------------------------------------------------------------- */

static void plan_steps(relmq__saga *s, const relmq__saga_settings *kind)
{
	for (const relmq__saga_step *step = kind->steps; step < kind->steps + kind->step_count; step++) {
		json_int_t within_ms = step->within_ms > 0 ? step->within_ms : kind->within_ms;
		json_t *planned =
		    json_pack("{ss ss sI}", "name", step->name, "command", step->command, "within_ms", within_ms);
		relmq__saga_set_text(s, planned, "undo", step->undo);
		if (step->optional)
			relmq__saga_set(s, planned, "optional", json_true());
		if (json_array_append_new(json_object_get(s->plan, "steps"), planned) != 0)
			s->failed = true;
	}
}

static void keep_start(relmq__saga *s, const relmq_delivery *start)
{
	const amqp_basic_properties_t *p = &start->msg->props;
	relmq__saga_headers_keep(s, start->msg);
	bool correlated = (p->_flags & AMQP_BASIC_CORRELATION_ID_FLAG) != 0 && is_text(p->correlation_id, SHORT_MAX);
	relmq__saga_set_text(
	    s, json_object_get(s->plan, "properties"), "correlation_id", correlated ? p->correlation_id.bytes : s->id);
	s->key = relmq__delivery_key_bytes(start);
	s->type = relmq__delivery_type_bytes(start);
	s->content_type = (p->_flags & AMQP_BASIC_CONTENT_TYPE_FLAG) != 0 ? p->content_type : amqp_empty_bytes;
	s->payload = start->msg->body.len > 0 ? start->msg->body : amqp_cstring_bytes("");
}

void relmq__saga_begin(relmq__saga *s, const relmq__saga_settings *kind, const relmq_delivery *start)
{
	s->plan = json_pack("{ss sI sI s[] s{} s{}}", "queue", kind->queue, "within_ms", (json_int_t) kind->within_ms,
	    "grace_ms", (json_int_t) kind->grace_ms, "steps", "headers", "properties");
	relmq__saga_set_text(s, s->plan, "undo", kind->undo);
	relmq__saga_set_text(s, s->plan, "done", kind->done);
	plan_steps(s, kind);
	keep_start(s, start);
	s->progress = json_pack("{s[]}", "steps");
	s->history = json_array();
}
