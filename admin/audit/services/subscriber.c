/* admin/audit/services/subscriber.c - both sides of the route "queue". A time that crosses to another database's clock
 * is rounded to the side on which it causes no false alarm. */
#include "admin/audit/services/subscriber.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "db/times.h"
#include "json/write.h"

enum { ID_BYTES = 255 };
enum { BINDING_US = 5'000'000 }; /* an answer dates a binding this much later, when set-up has surely made it */

/* --- asking ---------------------------------------------------------------------------------- */

/* Replaces a->json, and frees the form. HTTP 400 is about one queue, so the service is asked about the others. */
static relmq_code ask(relmq__service_answer *a, relmq__question question, relmq__buf *form, relmq__error *err)
{
	json_decref(a->json);
	a->json = NULL;
	if (a->why[0] == '\0')
		relmq__services_ask(a, 1, question, form);
	relmq__buf_free(form);

	if (a->json != NULL)
		return RELMQ_OK;

	(void) relmq__fail(err, RELMQ_ETIMEDOUT, 0, "service %s %s", a->service->name, a->why);
	if (a->status == RELMQ__ANSWER_BAD_REQUEST)
		a->why[0] = '\0';
	return RELMQ_ETIMEDOUT;
}

/* The watermark is a time of the service's clock, or the time at which a message was written, which may be of ours. So
 * the earlier of the two readings counts. */
static void take_facts(relmq__subscriber *to, int64_t before_us, int64_t after_us)
{
	const json_t *json = to->answer.json, *b;
	int64_t now_us = relmq__answer_number(json, "now_us"), watermark_us = relmq__answer_number(json, "mark_us");
	int64_t forgotten_us = relmq__answer_number(json, "forgotten_us");
	watermark_us = relmq__min(watermark_us, before_us + relmq__min(watermark_us - now_us, 0));

	to->ahead_us = after_us - now_us;
	to->inbox = relmq__answer_text(json, "inbox");
	to->watermark = (relmq__watermark){ watermark_us > 0 ? watermark_us : 0, relmq__answer_is(json, "none_ready"),
		relmq__answer_is(json, "begins_anew"), relmq__answer_text(json, "obstacle") };
	to->forgotten_us = forgotten_us > 0 ? forgotten_us + to->ahead_us : 0;
	to->restored_us = relmq__answer_number(json, "restored_us");

	to->failed.has_unrecorded = relmq__answer_is(json, "has_unrecorded");
	to->failed.has_reader = relmq__answer_is(json, "parking_reader");
	to->failed.lacks_parked = relmq__answer_is(json, "parking_lacks");
	to->failed.unexplained = relmq__answer_number(json, "parking_unexplained");
	to->failed.is_empty = relmq__answer_is(json, "parking_empty");

	int64_t retired_us = relmq__min(relmq__answer_number(json, "retired_us"), now_us);
	to->former = (relmq__former_queues){ .own_until_us = retired_us > 0 ? retired_us + to->ahead_us : 0 };
	for (size_t i = 0; i < RELMQ__FORMER_MAX && (b = relmq__answer_item(json, "former_queues", i)) != NULL; i++) {
		struct relmq__former_queue *f = &to->former.all[to->former.count++];
		(void) snprintf(f->queue, sizeof(f->queue), "%s", relmq__answer_text(b, "queue"));
		f->until_us = relmq__min(relmq__answer_number(b, "until_us"), now_us) + to->ahead_us;
	}

	for (to->binding_count = 0; (b = relmq__answer_item(json, "bindings", to->binding_count)) != NULL;)
		to->bindings[to->binding_count++] = (relmq__expected){ relmq__answer_text(b, "exchange"),
			relmq__answer_is(b, "any_key") ? NULL : relmq__answer_text(b, "pattern"),
			relmq__answer_number(b, "since_us") - BINDING_US + to->ahead_us,
			relmq__answer_is(b, "certain") };
}

relmq_code relmq__subscriber_ask(relmq__subscriber *to, relmq__db *db, relmq__error *err)
{
	int64_t before_us = 0, began_us = relmq__now_us();
	relmq__buf form = { 0 };
	relmq_code code = relmq__db_number(db, 0, &before_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	if (code != RELMQ_OK)
		return code;

	relmq__services_field(&form, "name", to->queue);
	if (to->failed.emptied_us > 0)
		relmq__buf_addf(&form, "&emptied_ago_us=%lld", (long long) (before_us - to->failed.emptied_us));

	code = ask(&to->answer, RELMQ__ASK_QUEUE, &form, err);
	if (code == RELMQ_OK)
		take_facts(to, before_us, before_us + relmq__now_us() - began_us);
	return code;
}

static bool take_place(relmq__where *w, const json_t *item, const relmq__subscriber *at)
{
	const char *const *states = relmq__message_state_names;
	w->at_us = relmq__answer_number(item, "at_us") + at->ahead_us;
	w->is_redirected = relmq__answer_is(item, "redirected");
	/* 0.7.0 gives a redirected message the state "dropped". */
	const char *state = w->is_redirected ? states[RELMQ__IS_REPLAYED] : relmq__answer_text(item, "state");

	for (w->state = 0; (int) w->state < RELMQ__MESSAGE_STATES; w->state++)
		if (states[w->state] != NULL && strcmp(states[w->state], state) == 0)
			return true;
	return false;
}

relmq_code relmq__subscriber_find(
    relmq__subscriber *at, relmq__where *all, size_t count, unsigned *names, relmq__error *err)
{
	if (count == 0)
		return RELMQ_OK;

	relmq__service_answer a = at->answer;
	relmq__buf form = { 0 };
	a.json = NULL;

	relmq__services_field(&form, "name", at->queue);
	relmq__services_field(&form, "inbox", at->inbox);
	relmq__services_field(&form, "renamed", names != NULL ? "1" : "");
	relmq__services_field(&form, "ids", "");
	for (size_t i = 0; i < count; i++) {
		relmq__buf_add_hex(&form, all[i].id, all[i].id_len);
		relmq__buf_adds(&form, ".");
	}

	relmq_code code = ask(&a, RELMQ__ASK_IDS, &form, err);
	bool fits = relmq__answer_item(a.json, "ids", count) == NULL;
	for (size_t i = 0; code == RELMQ_OK && i < count; i++) {
		const json_t *item = relmq__answer_item(a.json, "ids", i);
		if (names != NULL)
			names[i] = relmq__answer_is(item, "renamed");
		if (!fits || !take_place(&all[i], item, at))
			code = relmq__fail(err, RELMQ_EINVAL, 0,
			    "service %s does not answer with a known state for each id", a.service->name);
	}

	memcpy(at->answer.why, a.why, sizeof(a.why));
	json_decref(a.json);
	return code;
}

/* --- answering ------------------------------------------------------------------------------- */

relmq_code relmq__subscriber_write(relmq__buf *out, relmq__db *db, const relmq__subscriber *own, relmq__error *err)
{
	int64_t now_us = 0, restored_us = 0;
	relmq_code code = relmq__db_number(
	    db, 0, &restored_us, err, "SELECT " RELMQ__EPOCH_US("MAX(noticed_at)") " FROM relmq_loss WHERE queue = ''");
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &now_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));

	relmq__answer_begin(out);
	relmq__json_int(out, "now_us", now_us);
	relmq__json_string(out, "inbox", own->inbox);
	relmq__json_int(out, "mark_us", own->watermark.at_us);
	relmq__json_bool(out, "none_ready", own->watermark.none_ready);
	relmq__json_bool(out, "begins_anew", own->watermark.begins_anew);
	relmq__json_string(out, "obstacle", own->watermark.obstacle);
	relmq__json_int(out, "forgotten_us", own->forgotten_us);
	relmq__json_int(out, "restored_us", restored_us);

	relmq__json_bool(out, "has_unrecorded", own->failed.has_unrecorded);
	relmq__json_bool(out, "parking_reader", own->failed.has_reader);
	relmq__json_bool(out, "parking_lacks", own->failed.lacks_parked);
	relmq__json_int(out, "parking_unexplained", own->failed.unexplained);
	relmq__json_bool(out, "parking_empty", own->failed.is_empty);
	relmq__json_int(out, "redirected_us", 0); /* 0.7.0 demands the member */
	relmq__json_int(out, "retired_us", own->former.own_until_us);

	relmq__json_array(out, "former_queues");
	for (size_t i = 0; i < own->former.count; i++) {
		relmq__json_object(out, NULL);
		relmq__json_string(out, "queue", own->former.all[i].queue);
		relmq__json_int(out, "until_us", own->former.all[i].until_us);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);

	relmq__json_array(out, "bindings");
	for (const relmq__expected *b = own->bindings; b < own->bindings + own->binding_count; b++) {
		relmq__json_object(out, NULL);
		relmq__json_string(out, "exchange", b->exchange);
		relmq__json_string(out, "pattern", b->pattern != NULL ? b->pattern : "");
		relmq__json_bool(out, "any_key", b->pattern == NULL);
		relmq__json_bool(out, "certain", b->is_certain);
		relmq__json_int(out, "since_us", b->since_us + BINDING_US);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);

	relmq__json_end_object(out);
	return code;
}

typedef struct asked_ids {
	char bytes[RELMQ__ANSWER_IDS][ID_BYTES];
	relmq__where all[RELMQ__ANSWER_IDS];
	unsigned earlier_names[RELMQ__ANSWER_IDS];
	size_t count;
} asked_ids;

/* Each id is in hex digits, and ends with a dot. */
static bool read_ids(asked_ids *to, const char *text, const char *queue, const char *inbox)
{
	for (size_t len; *text != '\0'; text += len + 1, to->count++) {
		len = strspn(text, "0123456789abcdefABCDEF");
		if (text[len] != '.' || len % 2 != 0 || len / 2 > ID_BYTES || to->count == RELMQ__ANSWER_IDS)
			return false;
		for (size_t i = 0; i < len; i += 2)
			to->bytes[to->count][i / 2] = (char) strtol((char[]){ text[i], text[i + 1], '\0' }, NULL, 16);
		to->all[to->count] = (relmq__where){ to->bytes[to->count], len / 2, queue, .inbox = inbox };
	}
	return strlen(queue) <= ID_BYTES && (inbox == NULL || strlen(inbox) <= ID_BYTES);
}

relmq_code relmq__subscriber_write_ids(relmq__buf *out, relmq__finder *f, const char *queue, const char *inbox,
    const char *ids, bool with_renamed, relmq__error *err)
{
	if (relmq__finder_require_all(f, err) != RELMQ_OK)
		return RELMQ_ESCHEMA;

	asked_ids *asked = calloc(1, sizeof(*asked));
	if (asked == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = read_ids(asked, ids, queue, inbox)
	    ? relmq__where_find(f, asked->all, asked->count, false, err)
	    : relmq__fail(err, RELMQ_EINVAL, 0, "send up to %d ids, each in hex digits and followed by a dot",
	          RELMQ__ANSWER_IDS);
	if (code == RELMQ_OK && with_renamed)
		code = relmq__where_renamed(f, asked->all, asked->count, asked->earlier_names, err);

	relmq__answer_begin(out);
	relmq__json_array(out, "ids");
	for (size_t i = 0; i < asked->count; i++) {
		relmq__json_object(out, NULL);
		bool is_redirected = asked->all[i].is_redirected && asked->all[i].state == RELMQ__IS_REPLAYED;
		relmq__json_string(out, "state", relmq__message_state_names[asked->all[i].state]);
		relmq__json_bool(out, "redirected", is_redirected);
		relmq__json_int(out, "at_us", asked->all[i].at_us);
		relmq__json_bool(out, "renamed", asked->earlier_names[i] > 0);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
	relmq__json_end_object(out);

	free(asked);
	return code;
}
