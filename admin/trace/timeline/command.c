/* admin/trace/timeline/command.c - `relmq trace`: prints a trace as text or JSON. */
#include <string.h>

#include "admin/admin.h"
#include "admin/trace/timeline/search.h"
#include "admin/trace/timeline/trace.h"
#include "base/error.h"
#include "program/program.h"
#include "program/proposal.h"
#include "schema/migrate.h"
#include "json/write.h"

enum { LOCK_WAIT_S = 5 };

/* Returns an exit status. */
static int read_question(relmq__trace_question *q, const relmq__args *a)
{
	const char *key = relmq__args_text(a, "--key");
	size_t count = a->operand_count;
	for (size_t i = 0; i < a->option_count; i++)
		count += strcmp(a->options[i].name, "--key") == 0;

	*q = (relmq__trace_question){ key != NULL ? key : a->operands[0], .as_id = key == NULL, .as_key = true,
		.since_ms = relmq__args_number(a, "--since", 0), .is_patient = true };
	if (count != 1)
		return relmq__program_misuse("trace takes one message id, business key or value of once_per");
	if (q->value[0] == '\0' || strlen(q->value) > RELMQ__TRACE_ID_MAX)
		return relmq__program_misuse("trace: an id or key has 1 to %d bytes", RELMQ__TRACE_ID_MAX);
	return RELMQ__EXIT_OK;
}

static relmq_code open_session(void *mysql, relmq__db *db, relmq__error *err)
{
	relmq_code code = relmq__db_open_any(db, mysql, LOCK_WAIT_S, false, err);
	if (code == RELMQ_OK)
		code = relmq__schema_check_version(db, false, err);
	if (code != RELMQ_OK)
		relmq__db_close(db);
	return code;
}

static void close_session(void *, relmq__db *db)
{
	relmq__db_close(db);
}

static void print_subject(const char *msg_id, const char *consumer, const char *saga, const char *service)
{
	(void) printf("%s", msg_id[0] != '\0' ? msg_id : "a message");
	if (consumer[0] != '\0')
		(void) printf(" (%s)", consumer);
	if (saga[0] != '\0')
		(void) printf(" (saga %s)", saga);
	if (service != NULL)
		(void) printf(" at %s", service);
}

static void print_text(const relmq__trace *t)
{
	bool proposes = false;

	(void) printf("%s\n\n", t->verdict);
	for (size_t i = 0; i < t->event_count; i++) {
		const relmq__trace_event *e = &t->events[i];
		relmq__trace_begin_line(e, 9);
		print_subject(e->msg_id, e->consumer, e->saga, e->service);
		(void) printf("  %s\n", e->text);
	}
	if (t->event_count > 0)
		(void) printf("\n");

	for (size_t i = 0; i < t->note_count; i++)
		(void) printf("note: %s\n", t->notes[i]);

	for (size_t i = 0; i < t->state_count; i++) {
		const relmq__trace_state *p = &t->states[i];
		(void) printf("now: ");
		print_subject(p->msg_id, p->consumer, p->saga, p->service);
		(void) printf(" %s\n", p->text);
		if (p->command[0] != '\0')
			(void) printf("     %s\n", p->command);
		proposes = proposes || (p->command[0] != '\0' && p->service == NULL);
	}

	if (proposes && relmq__proposal_note()[0] != '\0')
		(void) printf("note: %s\n", relmq__proposal_note());
}

int relmq__admin_trace(const relmq__settings *s, const relmq__args *a)
{
	relmq__trace_question q;
	relmq__mysql_settings mysql = s->mysql;
	relmq__trace t;
	relmq__error err = {};

	int status = read_question(&q, a);
	if (status != RELMQ__EXIT_OK)
		return status;

	relmq_code code =
	    relmq__trace_everywhere(&t, s, &q, &(relmq__trace_sessions){ open_session, close_session, &mysql }, &err);
	if (code == RELMQ_OK) {
		relmq__buf json = { 0 };
		bool printed = true;
		if (relmq__args_has(a, "--json")) {
			relmq__trace_json(&t, false, &json);
			printed = relmq__json_put(&json, stdout);
		} else {
			print_text(&t);
		}
		if (!printed || t.failed)
			code = relmq__fail_nomem(&err);
	}

	status = t.message_count + t.saga_count + t.step_count > 0 ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED;
	relmq__trace_free(&t);
	return code == RELMQ_OK ? status : relmq__program_fail("trace: %s", err.text);
}
