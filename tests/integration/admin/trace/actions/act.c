/* act.c - calls what lies below the page, as one `relmq serve` would. Each operand is a request in JSON, and gets one
 * line of JSON. A request has the members of relmq__action, and "do": browse, open, preview, run, record, stop or wait.
 * A run without a seal takes that of the last preview. */
#include <jansson.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/trace/actions/actions.h"
#include "base/clock.h"
#include "program/program.h"
#include "json/write.h"

static const relmq__settings *settings;
static relmq__catalog *catalog;
static relmq__db db;
static relmq__buf out;
static relmq__preview preview;
static json_t *request;
static relmq__error err;

static const char *text(const char *name)
{
	return json_string_value(json_object_get(request, name));
}

static uint64_t number(const json_t *value)
{
	return json_is_string(value) ? strtoull(json_string_value(value), NULL, 10)
	                             : (uint64_t) json_integer_value(value);
}

static uint64_t member(const char *name)
{
	return number(json_object_get(request, name));
}

static void add_handle(const char *name, uint64_t value)
{
	relmq__buf_addf(relmq__json_name(&out, name), "\"%llu\"", (unsigned long long) value);
}

static relmq_code browse(void)
{
	static relmq__browse b;
	b = (relmq__browse){ text("queue"), member("group"), text("search"), .offset = member("offset") };
	relmq_code code = relmq__catalog_browse(catalog, &db, &b, &err);
	relmq__json_uint(&out, "count", b.count);
	relmq__json_string(&out, "note", b.note);
	relmq__json_array(&out, "groups");
	for (const relmq__parked_group *g = b.groups; g < b.groups + b.group_count; g++) {
		relmq__json_object(&out, NULL);
		add_handle("group", g->group);
		relmq__json_string(&out, "reason", g->reason);
		relmq__json_uint(&out, "count", g->count);
		relmq__json_end_object(&out);
	}
	relmq__json_end_array(&out);
	relmq__json_object(&out, "entries");
	for (size_t i = 0; i < b.entry_count; i++)
		add_handle(b.entries[i].id, b.entries[i].handle);
	relmq__json_end_object(&out);
	return code;
}

static relmq_code open_one(void)
{
	relmq__opened o;
	relmq_code code = relmq__catalog_open(catalog, &db, text("queue"), member("handle"), text("id"), &o, &err);
	if (code == RELMQ_OK) {
		relmq__json_string(&out, "reason", o.entry.reason);
		relmq__json_uint(&out, "size", o.entry.size);
		relmq__json_bool(&out, "in_table", o.entry.in_table);
		relmq__json_rawn(&out, "headers", o.headers.data, o.headers.len);
		relmq__json_hex(&out, "body", o.body.len > 0 ? o.body.data : "", o.body.len);
	}
	relmq__opened_free(&o);
	return code;
}

static void add_touched(void *arg, const relmq__touched *t)
{
	(void) arg;
	relmq__json_array(&out, NULL);
	relmq__json_string(&out, NULL, t->msg_id);
	relmq__json_stringn(&out, NULL, t->before, t->before_len);
	relmq__json_stringn(&out, NULL, t->after, t->after_len);
	relmq__json_end_array(&out);
}

static relmq_code add_record(uint64_t id)
{
	static const char *const states[] = { "", "running", "done", "failed", "cut short" };
	relmq__seen_action a;
	size_t count;
	relmq_code code = relmq__actions_read(&db, id, &a, 1, &count, &err);
	if (code != RELMQ_OK || count == 0)
		return code;
	relmq__json_uint(&out, "id", a.id);
	relmq__json_string(&out, "state", states[a.state]);
	relmq__json_uint(&out, "done", a.done);
	relmq__json_uint(&out, "total", a.total);
	relmq__json_string(&out, "result", a.result);
	relmq__json_array(&out, "touched");
	code = relmq__touched_each(&db, a.id, 10, add_touched, NULL, &err);
	relmq__json_end_array(&out);
	return code;
}

static relmq_code act(bool runs)
{
	uint64_t items[100], id;
	const json_t *list = json_object_get(request, "items");
	relmq__action a = { RELMQ__ACT_REPLAY, "anna", text("why"), text("token"), text("seal"), items,
		json_array_size(list), text("queue"), member("group"), .search = text("search"),
		.exchange = text("exchange"), .routing_key = text("routing_key"), .saga = text("saga"),
		.saga_id = text("saga_id"), .rate = (int64_t) member("rate"), .body = text("body"),
		.body_len = json_string_length(json_object_get(request, "body")), .to_exchange = text("to_exchange"),
		.to_routing_key = text("to_routing_key"), .forced = member("forced") != 0 };
	relmq__action_run *run;
	for (size_t i = 0; i < a.item_count; i++)
		items[i] = number(json_array_get(list, i));
	while (strcmp(relmq__action_names[a.kind], text("kind")) != 0)
		a.kind++;
	if (!runs) {
		relmq_code code = relmq__action_preview(catalog, &db, &a, &preview, &err);
		relmq__json_uint(&out, "count", preview.count);
		relmq__json_string(&out, "seal", preview.seal);
		relmq__json_string(&out, "warning", preview.warning);
		return code;
	}
	a.seal = a.seal != NULL ? a.seal : preview.seal;
	relmq_code code = relmq__action_begin(catalog, settings, &a, &id, &run, &err);
	relmq__json_bool(&out, "ran", run != NULL);
	if (run != NULL)
		relmq__action_finish(run);
	return code == RELMQ_OK ? add_record(id) : code;
}

static relmq_code answer(const char *verb)
{
	if (strcmp(verb, "browse") == 0)
		return browse();
	if (strcmp(verb, "wait") == 0) { /* for a file; the test has the deadline */
		(void) fflush(stdout);
		while (access(text("file"), F_OK) != 0)
			(void) poll(NULL, 0, 10);
		return RELMQ_OK;
	}
	if (strcmp(verb, "open") == 0)
		return open_one();
	if (strcmp(verb, "record") == 0)
		return add_record(INT64_MAX);
	if (strcmp(verb, "stop") == 0)
		return relmq__action_stop(&db, member("id"), "ben", &err);
	return act(strcmp(verb, "run") == 0);
}

static int ask(const relmq__settings *s, const relmq__args *a)
{
	settings = s;
	catalog = relmq__catalog_new(s);
	if (catalog == NULL || relmq__db_open_any(&db, &s->mysql, 5, true, &err) != RELMQ_OK)
		return relmq__program_fail("%s", err.text);
	for (size_t i = 0; i < a->operand_count; i++) {
		int64_t from_ms = relmq__now_ms();
		request = json_loads(a->operands[i], 0, NULL);
		relmq__json_object(&out, NULL);
		if (answer(text("do")) != RELMQ_OK)
			relmq__json_string(&out, "error", err.text);
		relmq__json_int(&out, "ms", relmq__now_ms() - from_ms);
		relmq__json_end_object(&out);
		(void) relmq__json_put(&out, stdout);
		json_decref(request);
	}
	relmq__db_close(&db);
	relmq__catalog_free(catalog);
	return RELMQ__EXIT_OK;
}

int main(int argc, char **argv)
{
	static const relmq__command commands[] = { { "ask", "REQUEST...", "answer the requests", .run = ask }, { 0 } };
	static const relmq__program program = { "act", "the actions without the page", .commands = commands };
	return relmq__program_main(&program, argc, argv);
}
