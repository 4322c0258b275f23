/* admin/saga/show.c - `relmq saga show`: the timeline of each saga with one id. */
#include <stdlib.h>
#include <string.h>

#include "admin/saga/command.h"
#include "admin/trace/saga.h"
#include "base/cell.h"
#include "program/program.h"

static void print_safely(const char *before, const char *text, size_t len)
{
	(void) fputs(before, stdout);
	relmq__cell_print_whole(stdout, text, len);
}

static void print_head(const relmq__seen_saga *saga)
{
	print_safely("saga ", saga->name, strlen(saga->name));
	print_safely(", id ", saga->id, strlen(saga->id));
	if (saga->key_len > 0)
		print_safely(", key ", saga->key, saga->key_len);
	for (size_t i = 0; i < json_array_size(saga->steps); i++) {
		const json_t *step = json_array_get(saga->steps, i), *name = json_object_get(step, "name");
		print_safely(i == 0 ? "\nsteps: " : ", ", json_string_value(name), json_string_length(name));
		if (json_is_true(json_object_get(step, "optional")))
			(void) printf(" (optional)");
	}
	(void) printf("\n\n");
}

static void print_timeline(const relmq__trace *t)
{
	char at[RELMQ__TRACE_TIME_SIZE];
	for (size_t i = 0; i < t->event_count; i++) {
		relmq__trace_time(t->events[i].at_us, at);
		(void) printf("%s UTC  %-7s  %s\n", at, t->events[i].name, t->events[i].text);
	}
	for (size_t i = 0; i < t->note_count; i++)
		(void) printf("note: %s\n", t->notes[i]);
	(void) printf("\nnow: the saga %s\n", t->places[0].text);
	if (t->places[0].command[0] != '\0')
		(void) printf("     %s\n", t->places[0].command);
}

static void add_history(relmq__buf *out, const json_t *history)
{
	static const char *const texts[] = { "event", "step", "reply", "reason", "sent", "sent_step", "to" };
	relmq__buf_adds(out, ",\"history\":[");
	for (size_t i = 0; i < json_array_size(history); i++) {
		const json_t *entry = json_array_get(history, i);
		relmq__sagas_json_time(
		    out, i == 0 ? "{" : ",{", "at", json_integer_value(json_object_get(entry, "at_us")));
		for (size_t m = 0; m < sizeof(texts) / sizeof(texts[0]); m++)
			relmq__sagas_json_text(out, ",", texts[m], json_string_value(json_object_get(entry, texts[m])));
		relmq__sagas_json_text(out, ",", "state", relmq__sagas_state_word(relmq__sagas_state_after(entry)));
		relmq__buf_addf(
		    out, ",\"ignored\":%s}", json_is_true(json_object_get(entry, "ignored")) ? "true" : "false");
	}
	relmq__buf_adds(out, "]");
}

static void add_details(relmq__buf *out, const relmq__seen_saga *saga, const relmq__trace_place *now)
{
	char *steps = saga->steps != NULL ? json_dumps(saga->steps, JSON_COMPACT) : strdup("null");
	if (steps != NULL)
		relmq__buf_addf(out, ",\"steps\":%s", steps);
	else
		out->failed = true;
	free(steps);
	add_history(out, saga->history);
	relmq__sagas_json_text(out, ",", "command", now->command);
	relmq__buf_adds(out, "}");
}

static int print_json(const relmq__sagas *found)
{
	relmq__buf out = { 0 };
	relmq__buf_adds(&out, "{\"sagas\":[");
	for (size_t i = 0; i < found->count; i++) {
		relmq__trace t = { 0 };
		relmq__trace_saga(&t, &found->items[i]);
		relmq__sagas_json_begin(&out, &found->items[i], i == 0);
		if (t.failed)
			out.failed = true;
		else
			add_details(&out, &found->items[i], &t.places[0]);
		relmq__trace_free(&t);
	}
	relmq__buf_adds(&out, "]}");
	return relmq__sagas_json_print(&out);
}

int relmq__sagas_show(const relmq__sagas *found, const relmq__sagas_request *r)
{
	bool ok = true;
	if (r->json)
		return print_json(found);
	for (size_t i = 0; ok && i < found->count; i++) {
		relmq__trace t = { 0 };
		relmq__trace_saga(&t, &found->items[i]);
		ok = !t.failed;
		if (ok) {
			(void) fputs(i > 0 ? "\n" : "", stdout);
			print_head(&found->items[i]);
			print_timeline(&t);
		}
		relmq__trace_free(&t);
	}
	return ok ? RELMQ__EXIT_OK : relmq__program_fail("saga show: out of memory");
}
