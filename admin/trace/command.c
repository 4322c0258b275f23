/* admin/trace/command.c - `relmq trace`: prints a trace as text or JSON. */
#include <string.h>

#include "admin/admin.h"
#include "admin/trace/search.h"
#include "admin/trace/trace.h"
#include "base/error.h"
#include "program/program.h"
#include "schema/migrate.h"
#include "json/write.h"

enum { LOCK_WAIT_S = 5 };

typedef struct request {
	const char *what;
	bool by_key, json;
} request;

/* Returns an exit status. */
static int read_request(request *r, const relmq__args *a)
{
	const char *key = relmq__args_text(a, "--key");
	size_t count = a->operand_count;
	for (size_t i = 0; i < a->option_count; i++)
		count += strcmp(a->options[i].name, "--key") == 0;
	*r = (request){ key != NULL ? key : a->operands[0], key != NULL, relmq__args_has(a, "--json") };
	if (count != 1)
		return relmq__program_misuse("trace takes one ID, one PREFIX/ or --key KEY");
	if (r->what[0] == '\0' || strlen(r->what) > RELMQ__TRACE_ID_MAX)
		return relmq__program_misuse("trace: an id or key has 1 to %d bytes", RELMQ__TRACE_ID_MAX);
	return RELMQ__EXIT_OK;
}

static void print_subject(const char *msg_id, const char *consumer, const char *saga)
{
	(void) printf("%s", msg_id);
	if (consumer[0] != '\0')
		(void) printf(" (%s)", consumer);
	if (saga[0] != '\0')
		(void) printf(" (saga %s)", saga);
}

static void print_text(const relmq__trace *t)
{
	for (size_t i = 0; i < t->event_count; i++) {
		const relmq__trace_event *e = &t->events[i];
		relmq__trace_begin_line(e, 9);
		print_subject(e->msg_id, e->consumer, e->saga);
		(void) printf("  %s\n", e->text);
	}
	if (t->event_count > 0)
		(void) printf("\n");
	for (size_t i = 0; i < t->note_count; i++)
		(void) printf("note: %s\n", t->notes[i]);
	for (size_t i = 0; i < t->place_count; i++) {
		const relmq__trace_place *p = &t->places[i];
		(void) printf("now: ");
		print_subject(p->msg_id, p->consumer, p->saga);
		(void) printf(" %s\n", p->text);
		if (p->command[0] != '\0')
			(void) printf("     %s\n", p->command);
	}
}

static const char *or_null(const char *text)
{
	return text[0] != '\0' ? text : NULL;
}

static void add_event(relmq__buf *b, const relmq__trace_event *e)
{
	relmq__json_object(b, NULL);
	relmq__json_time(b, "at", e->at_us > 0 ? e->at_us : 1, 3); /* never null, even for a damaged row */
	relmq__json_string(b, "event", e->name);
	relmq__json_string(b, "msg_id", e->msg_id);
	relmq__json_string(b, "consumer", or_null(e->consumer));
	relmq__json_string(b, "text", e->text);
	relmq__json_string(b, "saga", or_null(e->saga));
	relmq__json_end_object(b);
}

static void add_place(relmq__buf *b, const relmq__trace_place *p)
{
	relmq__json_object(b, NULL);
	relmq__json_string(b, "state", p->state);
	relmq__json_string(b, "msg_id", p->msg_id);
	relmq__json_string(b, "consumer", or_null(p->consumer));
	relmq__json_string(b, "text", p->text);
	relmq__json_string(b, "command", or_null(p->command));
	relmq__json_string(b, "saga", or_null(p->saga));
	relmq__json_end_object(b);
}

static relmq_code print_json(const relmq__trace *t, relmq_error *err)
{
	relmq__buf b = { 0 };
	relmq__json_object(&b, NULL);
	relmq__json_uint(&b, "messages", t->message_count);
	relmq__json_bool(&b, "more", t->more);
	relmq__json_array(&b, "events");
	for (size_t i = 0; i < t->event_count; i++)
		add_event(&b, &t->events[i]);
	relmq__json_end_array(&b);
	relmq__json_array(&b, "notes");
	for (size_t i = 0; i < t->note_count; i++)
		relmq__json_string(&b, NULL, t->notes[i]);
	relmq__json_end_array(&b);
	relmq__json_array(&b, "now");
	for (size_t i = 0; i < t->place_count; i++)
		add_place(&b, &t->places[i]);
	relmq__json_end_array(&b);
	relmq__json_end_object(&b);
	return relmq__json_put(&b, stdout) ? RELMQ_OK : relmq__fail_nomem(err);
}

int relmq__admin_trace(const relmq__settings *s, const relmq__args *a)
{
	request r;
	relmq__db db;
	relmq__trace t = { 0 };
	relmq_error err = RELMQ_ERROR_INIT;
	int status = read_request(&r, a);
	if (status != RELMQ__EXIT_OK)
		return status;
	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, false, &err);
	if (code == RELMQ_OK)
		code = relmq__schema_check(&db, &err);
	if (code == RELMQ_OK)
		code = relmq__trace_read(&t, &db, s, r.what, r.by_key, &err);
	relmq__db_close(&db);
	if (code == RELMQ_OK) {
		relmq__trace_count_queues(&t, s);
		if (r.json)
			code = print_json(&t, &err);
		else
			print_text(&t);
	}
	status = t.message_count + t.saga_count > 0 ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED;
	relmq__trace_free(&t);
	return code == RELMQ_OK ? status : relmq__program_fail("trace: %s", err.text);
}
