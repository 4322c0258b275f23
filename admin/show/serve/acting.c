/* admin/show/serve/acting.c - the steps that all actions share: /preview shows and signs a plan, /act begins a signed
 * plan, and /action shows the record. The plan's token is new in each preview, and the record takes each token once. */
#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin/audit/rounds/audit.h"
#include "admin/show/page/acting.h"
#include "admin/show/page/body.h"
#include "admin/show/serve/routes.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/utf8.h"
#include "base/uuid.h"

enum { PREVIEW_LASTS_S = 3600, TOUCHED_SHOWN = 20, INSPECTION_MS = 3000, AUDIT_INSPECTION_MS = 30000 };

/* --- /preview -------------------------------------------------------------------------------- */

typedef struct draft {
	relmq__plan plan;
	relmq__opened message; /* the message that is edited */
	relmq__buf typed, body, signed_text;
	relmq__preview preview;
	char token[64];
} draft;

/* A browser replaces a NUL, and bytes that are no UTF-8, when the editor shows them again. */
static bool survives_editor(const relmq__buf *text)
{
	for (size_t at = 0, width; at < text->len; at += width) {
		width = relmq__utf8_width(text->data + at, text->len - at);
		if (width == 0 || text->data[at] == '\0')
			return false;
	}
	return true;
}

/* Loads the message to be edited. The action has no body until the person has submitted the editor's text. A plan that
 * has a body already comes from "Edit further", and that body goes back into the editor. */
static relmq_code read_edit(relmq__web_routes *routes, relmq__db *db, draft *d, relmq__error *err)
{
	relmq__action *a = &d->plan.action;
	const relmq__buf *old = &d->message.body;
	if (a->item_count != 1)
		return relmq__fail(err, RELMQ_EINVAL, 0, "an edit needs exactly one message");

	relmq_code code = relmq__catalog_open(routes->jobs.catalog, db, a->queue, a->items[0], NULL, &d->message, err);
	if (code != RELMQ_OK)
		return code;
	if (!relmq__body_is_editable(old, d->message.entry.size))
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s", RELMQ__BODY_NOT_EDITABLE);

	const relmq__field *text = relmq__form_find(&d->plan.form, "text");
	if (text == NULL && a->body != NULL) {
		relmq__body_edited_to_text(&d->typed, old, a->body, a->body_len);
		a->body = NULL;
	} else if (text == NULL) {
		relmq__body_to_text(&d->typed, old);
	} else {
		relmq__buf_add(&d->typed, text->value, text->len);
		relmq__body_from_text(&d->body, old, text->value, text->len);
		a->body = d->body.len > 0 ? d->body.data : "";
		a->body_len = d->body.len;
	}

	if (d->typed.failed || d->body.failed)
		return relmq__fail_nomem(err);
	if (!survives_editor(&d->typed))
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "the text has a NUL, or bytes that are no UTF-8: go back, and take them out");
	return RELMQ_OK;
}

static relmq_code make_preview(relmq__web_routes *routes, relmq__db *db, draft *d, relmq__error *err)
{
	relmq__action a = d->plan.action;
	char uuid[RELMQ__UUID_SIZE];
	if (a.body_len > RELMQ__BODY_SHOWN)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s", RELMQ__BODY_NOT_EDITABLE);
	if (relmq__uuid7(uuid) != 0)
		return relmq__fail(err, RELMQ_EINTERNAL, 0, "the kernel gives no random bytes");

	(void) snprintf(d->token, sizeof(d->token), "%lld.%s", (long long) time(NULL), uuid);
	relmq_code code = relmq__action_preview(routes->jobs.catalog, db, &a, &d->preview, err);

	a.token = d->token;
	a.seal = d->preview.seal;
	a.pattern = d->plan.action.pattern = a.group != 0 ? d->preview.pattern : NULL;
	relmq__plan_write(&d->signed_text, &a);
	return d->signed_text.failed ? relmq__fail_nomem(err) : code;
}

static relmq_code answer_draft(
    relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, draft *d, relmq__error *err)
{
	relmq__action *a = &d->plan.action;
	relmq__page_draft page = { a, .user = r->user, .why = relmq__form_text(&r->form, "why"), .message = &d->message,
		.typed = &d->typed };
	const bool edits = a->kind == RELMQ__ACT_EDIT, redirects = a->kind == RELMQ__ACT_REDIRECT;

	a->token = a->seal = NULL;
	a->to_routing_key = relmq__form_text(&d->plan.form, "to_routing_key");

	relmq_code code = edits ? read_edit(routes, db, d, err) : RELMQ_OK;
	if (code != RELMQ_OK)
		return code;

	relmq__token token;
	const bool asks_first = (edits && a->body == NULL) || (redirects && a->to_exchange == NULL);
	if (!asks_first)
		code = make_preview(routes, db, d, err);

	if (!asks_first && code == RELMQ_OK) {
		token = relmq__access_sign(routes->jobs.settings, r->user, d->signed_text.data);
		page.preview = &d->preview;
		page.plan = d->signed_text.data;
		page.token = token.text;
	} else if (code != RELMQ_OK) {
		if (!edits && !redirects)
			return code;
		page.error = err->text; /* shown above the form, so that nothing typed is lost */
		r->status = relmq__web_routes_status(code);
	}

	relmq__page_preview(&r->body, &page);
	return RELMQ_OK;
}

relmq_code relmq__route_preview(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	draft *d = calloc(1, sizeof(*d));
	if (d == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = relmq__plan_read(&d->plan, &r->form, relmq__form_text(&r->form, "plan"), err);
	if (code == RELMQ_OK)
		code = answer_draft(routes, db, r, d, err);

	relmq__opened_free(&d->message);
	relmq__buf_free(&d->typed);
	relmq__buf_free(&d->body);
	relmq__buf_free(&d->signed_text);
	free(d->plan.text);
	free(d);
	return code;
}

/* --- /act and /stop -------------------------------------------------------------------------- */

/* The field `name`, if the field "token" is its signature for this person. */
static const char *signed_field(const relmq__web_routes *routes, relmq__web_request *r, const char *name)
{
	const char *text = relmq__form_text(&r->form, name);
	if (text != NULL) {
		const char *token = relmq__form_text(&r->form, "token");
		if (relmq__access_signed(routes->jobs.settings, r->user, text, token))
			return text;
	}

	relmq__web_request_refuse(r, MHD_HTTP_FORBIDDEN,
	    "the form's token is wrong, or is another person's: go back, and load the page again");
	return NULL;
}

/* Redirects to the action's page, so that reloading the answer does not repeat the POST. */
static void lead_to_record(relmq__web_request *r, uint64_t id, bool is_repeated)
{
	r->status = MHD_HTTP_SEE_OTHER;
	(void) snprintf(r->location, sizeof(r->location), "action?id=%llu%s", (unsigned long long) id,
	    is_repeated ? "&again=1" : "");
}

static relmq_code read_job(relmq__job *job, const char *plan, const relmq__web_request *r, relmq__error *err)
{
	relmq__action *a = &job->plan.action;
	const char *why = relmq__form_text(&r->form, "why");
	const uint64_t rate = relmq__form_number(&r->form, "rate");
	relmq_code code = relmq__plan_read(&job->plan, NULL, plan, err);
	if (code != RELMQ_OK)
		return code;

	if (a->token == NULL || time(NULL) - strtoll(a->token, NULL, 10) > PREVIEW_LASTS_S)
		return relmq__fail(err, RELMQ_EINVAL, 0, "the preview is over an hour old: go back, and load it again");
	if (why == NULL || why[strspn(why, " \t\r\n")] == '\0' || strlen(why) >= sizeof(job->why))
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "go back, and say why, in up to %d bytes", RELMQ__WHY_SIZE - 1);
	if (relmq__form_find(&r->form, "rate") != NULL && (rate < 1 || rate > RELMQ__PAGE_RATE_MAX))
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "go back, and choose a rate from 1 to %d", RELMQ__PAGE_RATE_MAX);

	(void) snprintf(job->who, sizeof(job->who), "%s", r->user);
	(void) snprintf(job->why, sizeof(job->why), "%s", why);
	relmq__utf8_sanitize(job->who, strlen(job->who));
	relmq__utf8_sanitize(job->why, strlen(job->why));

	a->who = job->who;
	a->why = job->why;
	a->rate = (int64_t) rate;
	return RELMQ_OK;
}

relmq_code relmq__route_act(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	(void) db;
	const char *plan = signed_field(routes, r, "plan");
	if (plan == NULL)
		return RELMQ_OK;

	relmq__job *job = calloc(1, sizeof(*job));
	uint64_t id = 0;
	bool is_repeated = false;
	relmq_code code = job != NULL ? read_job(job, plan, r, err) : relmq__fail_nomem(err);
	if (code == RELMQ_OK)
		code = relmq__jobs_start(&routes->jobs, job, &id, &is_repeated, err);
	else
		relmq__job_free(job);

	if (code == RELMQ_OK)
		lead_to_record(r, id, is_repeated);
	return code;
}

relmq_code relmq__route_stop(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	if (signed_field(routes, r, "id") == NULL)
		return RELMQ_OK;
	const uint64_t id = relmq__form_number(&r->form, "id");
	relmq__utf8_sanitize(r->user, strlen(r->user));
	lead_to_record(r, id, false);
	return relmq__action_stop(db, id, r->user, err);
}

/* --- /loss and /acknowledge ------------------------------------------------------------------ */

/* The name under which a loss is signed. A further loss of the same subject gives another name, so nobody acknowledges
 * a loss that the page has not shown. The name includes the time, because row ids are reused after a restore. */
static relmq__label name_of(const relmq__loss *loss)
{
	relmq__label name;
	(void) snprintf(name.text, sizeof(name.text), "loss-%lld-%llx", (long long) loss->last_id,
	    (unsigned long long) loss->noticed_us);
	return name;
}

static relmq_code find_loss(relmq__db *db, const char *text, bool by_queue, relmq__loss *out, relmq__error *err)
{
	relmq__losses all;
	relmq_code code = relmq__losses_read(db, &all, err);

	*out = (relmq__loss){ .last_id = 0 };
	for (size_t i = 0; i < all.count; i++)
		if (strcmp(text, by_queue ? all.items[i].queue : name_of(&all.items[i]).text) == 0)
			*out = all.items[i];
	free(all.items);

	if (code == RELMQ_OK && out->last_id == 0)
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "the loss was acknowledged or has grown: load the overview again");
	return code;
}

/* Like find_loss(), for the messages that the audit misses at a queue. They have no row of relmq_loss, so their count,
 * with a minus, stands for its id. */
static relmq_code find_missing(
    relmq__web_routes *routes, const char *text, bool by_queue, relmq__loss *out, relmq__error *err)
{
	relmq__inspection *in = relmq__inspector_get(routes->inspector, 0, AUDIT_INSPECTION_MS);
	const relmq__seen_queue *q = NULL;
	*out = (relmq__loss){ .last_id = 0 };

	for (size_t i = 0; in != NULL && (q = relmq__own_or_remote_queue(in->snapshot, i)) != NULL; i++) {
		*out = (relmq__loss){ .last_id = -q->audit.missing,
			.noticed_us = q->audit.last_us ^ (int64_t) relmq__hash(q->name, strlen(q->name)) };
		if (q->audit.missing <= 0 || strcmp(text, by_queue ? q->name : name_of(out).text) != 0)
			continue;
		relmq__report_copy_text(out->queue, sizeof(out->queue), q->name);
		relmq__report_copy_text(out->text, sizeof(out->text), relmq__audit_say(in->snapshot, q).text);
		break;
	}

	relmq__inspection_release(in);
	return q != NULL
	    ? RELMQ_OK
	    : relmq__fail(err, RELMQ_EINVAL, 0, "the missing messages have changed: load the overview again");
}

static relmq_code show_setting(
    const relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, const char *subject, relmq__error *err)
{
	relmq__unsafe_setting setting;
	relmq_code code = relmq__unsafe_setting_find(db, subject, &setting, err);
	if (code == RELMQ_OK)
		relmq__page_setting(
		    &r->body, &setting, relmq__access_sign(routes->jobs.settings, r->user, setting.subject).text);
	return code;
}

relmq_code relmq__route_loss(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	relmq__loss loss;
	const char *setting = relmq__form_text(&r->form, "setting");
	if (setting != NULL)
		return show_setting(routes, db, r, setting, err);

	const char *queue = relmq__form_text(&r->form, "queue"), *audited = relmq__form_text(&r->form, "audit");
	relmq_code code = audited != NULL ? find_missing(routes, audited, true, &loss, err)
	                                  : find_loss(db, queue != NULL ? queue : "", true, &loss, err);

	const relmq__label name = name_of(&loss);
	if (code == RELMQ_OK)
		relmq__page_loss(
		    &r->body, &loss, name.text, relmq__access_sign(routes->jobs.settings, r->user, name.text).text);
	return code;
}

static relmq_code acknowledge_loss(
    relmq__web_routes *routes, relmq__db *db, const char *name, const char *who, const char *why, relmq__error *err)
{
	relmq__loss loss;
	int64_t count = 0;
	bool of_audit = strncmp(name, "loss--", strlen("loss--")) == 0;
	relmq_code code =
	    of_audit ? find_missing(routes, name, false, &loss, err) : find_loss(db, name, false, &loss, err);
	if (code != RELMQ_OK)
		return code;

	return of_audit ? relmq__audit_acknowledge(db, loss.queue, who, why, &count, err)
	                : relmq__loss_acknowledge(db, &loss, who, why, err);
}

static relmq_code acknowledge_setting(
    relmq__db *db, const char *subject, const char *who, const char *why, relmq__error *err)
{
	relmq__unsafe_setting setting;
	relmq_code code = relmq__unsafe_setting_find(db, subject, &setting, err);
	return code == RELMQ_OK ? relmq__loss_accept(db, setting.recorded, setting.risk, who, why, err) : code;
}

relmq_code relmq__route_acknowledge(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	const bool of_setting = relmq__form_find(&r->form, "setting") != NULL;
	const char *name = signed_field(routes, r, of_setting ? "setting" : "loss");
	const char *why = relmq__form_text(&r->form, "why");
	if (name == NULL)
		return RELMQ_OK;

	if (why == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "go back, and say %s",
		    of_setting ? "why the setting may stay" : "what was done about the loss");

	relmq_code code = of_setting ? acknowledge_setting(db, name, r->user, why, err)
	                             : acknowledge_loss(routes, db, name, r->user, why, err);
	if (code != RELMQ_OK)
		return code;

	/* This renews the overview. */
	relmq__inspection_release(relmq__inspector_get(routes->inspector, 0, RELMQ_FAIL_PATIENT(INSPECTION_MS)));

	r->status = MHD_HTTP_SEE_OTHER;
	(void) snprintf(r->location, sizeof(r->location), "./");
	return RELMQ_OK;
}

/* --- the record ------------------------------------------------------------------------------ */

/* An inspection that began after the newest pause or resume among the actions. NULL: there is no such action, or the
 * servers are slow. */
static relmq__inspection *inspect_after(relmq__web_routes *routes, const relmq__seen_action *actions, size_t count)
{
	const relmq__seen_action *a = actions;
	while (a < actions + count && !(relmq__action_is_on_queue(a->kind) && a->state == RELMQ__ACTION_DONE))
		a++;
	if (a == actions + count)
		return NULL;

	const int64_t wait_ms = RELMQ_FAIL_PATIENT(INSPECTION_MS);
	relmq__inspection *in = relmq__inspector_get(routes->inspector, routes->jobs.settings->serve.cache_ms, wait_ms);
	if (in == NULL || in->snapshot->clock_us >= a->ended_us)
		return in;

	relmq__inspection_release(in);
	return relmq__inspector_get(routes->inspector, 0, wait_ms);
}

relmq_code relmq__route_action(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	const uint64_t id = relmq__form_number(&r->form, "id");
	relmq__seen_action action;
	size_t count = 0;
	relmq_code code = relmq__actions_read(db, id, &action, 1, &count, err);
	if (code != RELMQ_OK)
		return code;
	if (count == 0 || action.id != id)
		return relmq__fail(err, RELMQ_EINVAL, 0, "the record has no such action");

	const relmq__token token = relmq__access_sign(routes->jobs.settings, r->user, relmq__label_number(id).text);
	const bool running = action.state == RELMQ__ACTION_RUNNING, stops = relmq__form_find(&r->form, "stop") != NULL;
	relmq__actions_read_results(db, routes->jobs.settings, &action, 1);

	relmq__inspection *in = inspect_after(routes, &action, 1);
	const relmq__page_record record = { &action, .snapshot = in != NULL ? in->snapshot : NULL,
		.stop_token = stops ? token.text : NULL, .is_repeated = relmq__form_find(&r->form, "again") != NULL };
	r->refresh = relmq__page_action_goes_on(&record) && !stops;
	relmq__page_action_begin(&r->body, &record);
	relmq__inspection_release(in);

	if (!running)
		code = relmq__touched_each(db, id, TOUCHED_SHOWN, relmq__page_touched, &r->body, err);
	relmq__page_action_end(&r->body, running ? 0 : action.done, TOUCHED_SHOWN);
	return code;
}

relmq_code relmq__route_actions(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	const uint64_t last = relmq__form_number(&r->form, "last");
	relmq__seen_action *actions = calloc(RELMQ__PAGE_ROWS + 1, sizeof(*actions));
	size_t count = 0;
	if (actions == NULL)
		return relmq__fail_nomem(err);

	relmq_code code =
	    relmq__actions_read(db, last != 0 ? last : INT64_MAX, actions, RELMQ__PAGE_ROWS + 1, &count, err);
	if (code == RELMQ_OK) {
		relmq__actions_read_results(db, routes->jobs.settings, actions, count);
		relmq__inspection *in = inspect_after(routes, actions, count);
		relmq__page_actions(&r->body, actions, count, in != NULL ? in->snapshot : NULL);
		relmq__inspection_release(in);
	}

	free(actions);
	return code;
}
