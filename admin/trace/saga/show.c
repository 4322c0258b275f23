/* admin/trace/saga/show.c - `relmq saga show`: the timeline of each saga with one id. Also the JSON of a saga. */
#include <stdlib.h>

#include "admin/trace/saga/command.h"
#include "admin/trace/timeline/trace.h"
#include "base/cell.h"
#include "program/program.h"
#include "json/write.h"

static void print_head(const relmq__seen_saga *saga)
{
	relmq__cell_put(stdout, "saga ", saga->name, ", ");
	relmq__cell_put(stdout, "id ", saga->id, saga->key_len > 0 ? ", key " : "");
	relmq__cell_print_whole(stdout, saga->key, saga->key_len);

	for (size_t i = 0; i < json_array_size(saga->steps); i++) {
		const json_t *step = json_array_get(saga->steps, i), *name = json_object_get(step, "name");
		(void) fputs(i == 0 ? "\nsteps: " : ", ", stdout);
		relmq__cell_print_whole(stdout, json_string_value(name), json_string_length(name));
		if (json_is_true(json_object_get(step, "optional")))
			(void) printf(" (optional)");
	}
	(void) printf("\n\n");
}

static void print_timeline(const relmq__trace *t)
{
	for (size_t i = 0; i < t->event_count; i++) {
		relmq__trace_begin_line(&t->events[i], 7);
		(void) printf("%s\n", t->events[i].text);
	}

	for (size_t i = 0; i < t->note_count; i++)
		(void) printf("note: %s\n", t->notes[i]);

	(void) printf("\nnow: the saga %s\n", t->states[0].text);
	if (t->states[0].command[0] != '\0')
		(void) printf("     %s\n", t->states[0].command);
}

void relmq__sagas_json_text(relmq__buf *out, const char *name, const char *text)
{
	relmq__json_string(out, name, text != NULL && text[0] != '\0' ? text : NULL);
}

void relmq__sagas_json_begin(relmq__buf *out, const relmq__seen_saga *saga)
{
	relmq__json_object(out, NULL);
	relmq__sagas_json_text(out, "id", saga->id);
	relmq__sagas_json_text(out, "saga", saga->name);
	relmq__sagas_json_text(out, "state", relmq__sagas_state_word(saga->state));
	relmq__sagas_json_text(out, "step", saga->step);
	relmq__sagas_json_text(out, "reason", saga->reason);
	relmq__json_time(out, "started_at", saga->started_us, 3);
	relmq__json_time(out, "state_at", saga->state_us, 3);
	relmq__json_time(out, "due_at", saga->due_us, 3);
	relmq__json_bool(out, "overdue", saga->overdue);
	relmq__json_idn(out, "key", saga->key_len > 0 ? saga->key : NULL, saga->key_len);
}

int relmq__sagas_json_print(relmq__buf *out)
{
	relmq__json_end_object(out);
	return relmq__json_put(out, stdout) ? RELMQ__EXIT_OK : relmq__program_fail("saga: out of memory");
}

static void add_entry(relmq__buf *out, const json_t *entry)
{
	static const char *const texts[] = { "event", "step", "reply", "reason", "sent", "sent_step", "to" };

	relmq__json_object(out, NULL);
	relmq__json_time(out, "at", json_integer_value(json_object_get(entry, "at_us")), 3);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		relmq__sagas_json_text(out, texts[i], json_string_value(json_object_get(entry, texts[i])));
	relmq__sagas_json_text(out, "state", relmq__sagas_state_word(relmq__sagas_state_after(entry)));
	relmq__json_bool(out, "ignored", json_is_true(json_object_get(entry, "ignored")));
	relmq__json_end_object(out);
}

static void add_saga(relmq__buf *out, const relmq__seen_saga *saga)
{
	relmq__trace t = { 0 };
	char *steps = saga->steps != NULL ? json_dumps(saga->steps, JSON_COMPACT) : NULL;

	relmq__trace_saga(&t, saga);
	if (t.failed || (steps == NULL && saga->steps != NULL))
		out->failed = true;

	relmq__sagas_json_begin(out, saga);
	relmq__json_raw(out, "steps", steps);
	relmq__json_array(out, "history");
	for (size_t i = 0; i < json_array_size(saga->history); i++)
		add_entry(out, json_array_get(saga->history, i));
	relmq__json_end_array(out);
	relmq__sagas_json_text(out, "command", t.failed ? NULL : t.states[0].command);
	relmq__json_end_object(out);

	relmq__trace_free(&t);
	free(steps);
}

static int print_json(const relmq__sagas *found)
{
	relmq__buf out = { 0 };
	relmq__json_object(&out, NULL);
	relmq__json_array(&out, "sagas");
	for (size_t i = 0; i < found->count; i++)
		add_saga(&out, &found->items[i]);
	relmq__json_end_array(&out);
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
