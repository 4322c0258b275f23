/* admin/develop/trying/try.c - `relmq try`: finds the message on the command line, among the parked ones or in an
 * export, and gives it to a trial. */
#include <string.h>

#include "admin/admin.h"
#include "admin/develop/trying/message.h"
#include "admin/develop/trying/wait.h"
#include "base/error.h"
#include "consumer/trial/trial.h"
#include "dlx/operate/operate.h"
#include "program/action.h"
#include "program/program.h"
#include "json/path.h"
#include "json/text.h"
#include "json/write.h"

enum { LOCK_WAIT_S = 5 };

typedef struct try_job {
	const relmq__settings *settings;
	const char *queue, *parked_id;
	bool calls;
	relmq__trial *trial;
	size_t ends[RELMQ__TRIAL_UNKNOWN + 1]; /* messages counted by how their trial ended */
} try_job;

static int fail(const relmq__error *err)
{
	(void) relmq__program_fail("try: %s", err->text);
	return err->code == RELMQ_ECONFIG || err->code == RELMQ_EINVAL ? RELMQ__EXIT_USAGE : RELMQ__EXIT_FAILED;
}

/* Returns an exit status, which is 0 for any outcome of the handler; so do try_parked() and try_export(). */

static int try_typed(try_job *r, relmq__typed_message *m, const relmq__args *a)
{
	relmq__error err = {};
	relmq__trial_end end = RELMQ__TRIAL_UNKNOWN;
	int status = relmq__typed_message_build(m, a);
	if (status == RELMQ__EXIT_OK) {
		relmq_code code = relmq__trial_run(r->trial, &m->msg, &end, &err);
		if (code != RELMQ_OK)
			return fail(&err);
	}

	r->ends[end]++;
	return status;
}

/* --- a parked message ------------------------------------------------------------------------ */

static relmq_code read_parked(const try_job *r, relmq__buf *record, relmq__error *err)
{
	relmq__db db;
	relmq__opened o = { 0 };
	relmq__catalog *catalog = relmq__catalog_new(r->settings);
	if (catalog == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = relmq__db_open_any(&db, &r->settings->mysql, LOCK_WAIT_S, false, err);
	if (code == RELMQ_OK)
		code = relmq__catalog_open(catalog, &db, r->queue, 0, r->parked_id, &o, err);
	if (code == RELMQ_OK && o.body.len < o.entry.size)
		code = relmq__fail(err, RELMQ_ETOOBIG, 0, "it is too large: try the file of relmq parked export");

	if (code == RELMQ_OK) {
		relmq__json_object(record, NULL);
		relmq__json_string(record, "id", r->parked_id);
		relmq__json_rawn(record, "properties", o.properties.data, o.properties.len);
		relmq__json_rawn(record, "headers", o.headers.data, o.headers.len);
		relmq__json_base64(record, "body_base64", o.body.len > 0 ? o.body.data : "", o.body.len);
		relmq__json_end_object(record);
	}

	relmq__opened_free(&o);
	relmq__catalog_free(catalog);
	relmq__db_close(&db);
	return record->failed ? relmq__fail_nomem(err) : code;
}

/* `body` has a corrected body, unless it is zeroed. */
static int try_parked(try_job *r, const relmq__typed_message *body)
{
	char who[128];
	relmq__action edit = { .who = who, .body = body->payload.data, .body_len = body->payload.len };
	relmq__login_name(who, sizeof(who));

	relmq__error err = {};
	relmq__buf record = { 0 };
	relmq__trial_end end = RELMQ__TRIAL_UNKNOWN;
	int status = RELMQ__EXIT_OK;

	relmq_code code = read_parked(r, &record, &err);
	if (code != RELMQ_OK) {
		status = relmq__program_fail(
		    "try: cannot read the parked message %s of queue %s: %s", r->parked_id, r->queue, err.text);
	} else {
		if (edit.body != NULL)
			code = relmq__edit_line(&record, &edit, body->source, &err);
		if (code == RELMQ_OK)
			code = relmq__trial_run_parked(r->trial, record.data, record.len, &end, &err);
		if (code != RELMQ_OK)
			status = fail(&err);
	}
	r->ends[end]++;

	relmq__buf_free(&record);
	return status;
}

/* --- an export ------------------------------------------------------------------------------- */

static bool member_is(const relmq__export_record *e, const char *name, const char *text)
{
	relmq__json_value v = relmq__json_find(e->text, e->len, &(relmq__json_step){ name, strlen(name), 0 }, 1);
	return v.kind == RELMQ__JSON_STRING && relmq__json_string_equals(v.text, v.len, text, strlen(text));
}

static bool is_chosen(const try_job *r, const relmq__export_record *e)
{
	return member_is(e, "queue", r->queue) && (r->parked_id == NULL || member_is(e, "id", r->parked_id));
}

static int check_export(const try_job *r, const relmq__typed_message *m)
{
	relmq__export_record e = { 0 };
	size_t chosen = 0;
	while (relmq__typed_message_next(m, &e))
		chosen += is_chosen(r, &e);

	if (e.wrong[0] != '\0')
		return relmq__program_misuse("try: %s, message %zu: %s", m->source, e.number, e.wrong);
	if (chosen == 0)
		return relmq__program_misuse("try: %s has no message%s%s of queue %s", m->source,
		    r->parked_id != NULL ? " " : "", r->parked_id != NULL ? r->parked_id : "", r->queue);
	if (chosen > 1 && r->calls)
		return relmq__program_misuse("try: --call takes one message: choose it with --parked ID");
	return RELMQ__EXIT_OK;
}

static int try_export(try_job *r, const relmq__typed_message *m)
{
	relmq__export_record e = { 0 };
	size_t tried = 0;
	int status = check_export(r, m);

	while (status == RELMQ__EXIT_OK && relmq__typed_message_next(m, &e)) {
		relmq__error err = {};
		relmq__trial_end end = RELMQ__TRIAL_UNKNOWN;
		if (!is_chosen(r, &e))
			continue;

		if (tried > 0)
			(void) putchar('\n');
		tried++;

		relmq_code code = relmq__trial_run_parked(r->trial, e.text, e.len, &end, &err);
		if (code == RELMQ_EINVAL)
			return relmq__program_misuse("try: %s, message %zu: %s", m->source, e.number, err.text);
		status = code == RELMQ_OK ? status : fail(&err);
		r->ends[end]++;
	}

	if (status == RELMQ__EXIT_OK && e.number > 1 && r->parked_id == NULL)
		(void) printf("\n%zu messages: %zu done, %zu failed, %zu without an outcome, %zu of other queues\n",
		    e.number, r->ends[RELMQ__TRIAL_DONE], r->ends[RELMQ__TRIAL_FAILED],
		    r->ends[RELMQ__TRIAL_SHOWN] + r->ends[RELMQ__TRIAL_UNKNOWN], e.number - tried);
	return status;
}

/* --- the command ----------------------------------------------------------------------------- */

static int try_messages(try_job *r, const relmq__args *a)
{
	relmq__typed_message m = { 0 };
	bool as_it_is = r->parked_id != NULL && a->operand_count == 1;
	int status = as_it_is ? RELMQ__EXIT_OK : relmq__typed_message_read(&m, a);

	bool is_parked = m.is_export || r->parked_id != NULL;
	const char *option = relmq__typed_message_option(a);
	if (status == RELMQ__EXIT_OK && is_parked && option != NULL)
		status = relmq__program_misuse("try: a parked message is tried as it is, without %s", option);
	else if (status == RELMQ__EXIT_OK && is_parked)
		status = m.is_export ? try_export(r, &m) : try_parked(r, &m);
	else if (status == RELMQ__EXIT_OK)
		status = try_typed(r, &m, a);

	relmq__typed_message_free(&m);
	if (status != RELMQ__EXIT_OK)
		return status;
	if (r->ends[RELMQ__TRIAL_FAILED] > 0)
		return RELMQ__EXIT_MESSAGE_FAILED;
	return r->ends[RELMQ__TRIAL_UNKNOWN] > 0 ? RELMQ__EXIT_FAILED : RELMQ__EXIT_OK;
}

static int try_twice(try_job *r, const relmq__args *a)
{
	relmq__twice *twice = relmq__twice_new(r->queue);
	if (twice == NULL)
		return relmq__program_fail("try: out of memory");

	relmq__trial_call_twice(r->trial, twice);
	int status = try_messages(r, a);

	relmq__twice_result result = relmq__twice_print(twice);
	if (status == RELMQ__EXIT_OK && result == RELMQ__TWICE_PASSED && relmq__twice_repeated(twice) > 0)
		(void) puts("passed: the handler committed its claim, and accepted the repeated call; relmq cannot see"
		            " your tables, so check that the effect is there only once");
	relmq__twice_free(twice);
	return status != RELMQ__EXIT_OK ? status : (int) result;
}

int relmq__admin_try(const relmq__settings *s, const relmq__args *a)
{
	try_job r = { s, a->operands[0], relmq__args_text(a, "--parked"), .calls = relmq__args_has(a, "--call") };
	relmq__error err = {};
	if (r.queue == NULL)
		return relmq__program_misuse("try takes a QUEUE, and a payload or --parked ID");

	const relmq__consumer_queue *queue = relmq__settings_consumed(s, r.queue);
	if (queue == NULL) /* program/mistyped.h adds a similar name */
		return relmq__program_misuse("try: consumer.queues has no queue %s", r.queue);

	bool calls_twice = relmq__args_has(a, "--twice");
	if (calls_twice && !relmq__handler_kind_is_external(queue->handler.kind))
		return relmq__program_misuse(
		    "try: --twice is for an http or exec handler; for the handler of %s, relmq makes the claim itself",
		    r.queue);
	if (calls_twice && !r.calls)
		return relmq__program_misuse("try: --twice needs --call, because the handler then acts for real");

	relmq_code code = relmq__trial_open(&r.trial, s, queue, r.calls, &err);
	int status;
	if (code != RELMQ_OK)
		status = fail(&err);
	else
		status = calls_twice ? try_twice(&r, a) : try_messages(&r, a);

	if (r.calls && r.parked_id != NULL && r.ends[RELMQ__TRIAL_DONE] > 0 &&
	    relmq__handler_kind_is_external(queue->handler.kind))
		(void) puts("note: the message stays parked, and its replay repeats this call with the same id");
	relmq__trial_close(r.trial);
	return status;
}
