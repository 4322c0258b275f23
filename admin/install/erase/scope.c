/* admin/install/erase/scope.c - which queues an erasure is about. A key means something only within its queue: customer
 * 42 is not order 42, and erasing the one must not cancel the messages of the other. */
#include <string.h>

#include "admin/install/erase/erasure.h"
#include "base/error.h"
#include "db/literal.h"

bool relmq__erasure_note(relmq__erasure *e, relmq__idset *set, uint64_t hash)
{
	if (relmq__idset_has(set, hash))
		return false;
	if (!relmq__idset_add(set, hash))
		e->failure.code = relmq__fail_nomem(&e->failure);
	return true;
}

static uint64_t hash_of(const char *queue)
{
	return relmq__hash(queue, strlen(queue));
}

static void add_queue(relmq__erasure *e, const char *queue)
{
	(void) relmq__erasure_note(e, &e->scope.queues, hash_of(queue));
}

/* A saga's commands and undos have its payload, so its own queue stands for those of its steps. */
static void add_saga(relmq__erasure *e, const relmq__saga_settings *saga)
{
	relmq__sql_addf(&e->scope.sagas, " OR name = %s:bytes", saga->name);
	add_queue(e, saga->undo);
	add_queue(e, saga->done);

	for (const relmq__saga_step *step = saga->steps; step < saga->steps + saga->step_count; step++) {
		add_queue(e, step->command);
		add_queue(e, step->undo);
	}
}

static void add_named(relmq__erasure *e, const relmq__settings *s, const char *queue)
{
	if (e->scope.sagas.len == 0)
		relmq__buf_adds(&e->scope.sagas, "FALSE");

	add_queue(e, queue);
	relmq__sql_addf(&e->scope.sagas, " OR name = %s:bytes", queue); /* a saga that this file lacks */
	for (const relmq__saga_settings *saga = s->sagas; saga < s->sagas + s->saga_count; saga++)
		if (strcmp(saga->queue, queue) == 0)
			add_saga(e, saga);
}

relmq_code relmq__scope_read(relmq__erasure *e, const relmq__settings *s, const relmq__args *a, relmq__error *err)
{
	for (const relmq__arg *option = a->options; option < a->options + a->option_count; option++)
		if (strcmp(option->name, "--queue") == 0)
			add_named(e, s, option->text);

	bool has_chosen = relmq__args_has(a, "--queue") || relmq__args_has(a, "--all-queues");
	e->scope.needs_one_queue = !has_chosen;
	return e->scope.sagas.failed || e->failure.code == RELMQ_ENOMEM ? relmq__fail_nomem(err) : RELMQ_OK;
}

bool relmq__scope_has(const relmq__erasure *e, const char *queue)
{
	return e->scope.queues.count == 0 || (queue[0] != '\0' && relmq__idset_has(&e->scope.queues, hash_of(queue)));
}

void relmq__scope_note(relmq__erasure *e, const char *queue)
{
	if (queue[0] == '\0' || !relmq__erasure_note(e, &e->scope.found, hash_of(queue)))
		return;
	relmq__buf_addf(&e->scope.found_names, "%s%s", e->scope.found.count > 1 ? ", " : "", queue);
}

relmq_code relmq__scope_check(const relmq__erasure *e, relmq__error *err)
{
	if (!e->scope.needs_one_queue || e->scope.found.count < 2)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "the key may mean different things in its queues: name each that you mean with --queue, or add --all-queues;"
	    " it occurs in %s",
	    relmq__buf_text(&e->scope.found_names));
}
