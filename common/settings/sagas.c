/* settings/sagas.c - finds the first fault in a saga, a step or an undo queue, and adds the sagas' queues. */
#include <string.h>

#include "base/array.h"
#include "base/error.h"
#include "settings/keys.h"
#include "settings/settings.h"
#include "json/write.h"

/* What is wrong with the value of a key. */
typedef struct fault {
	const char *key; /* NULL: nothing */
	const char *value, *why;
} fault;

static const char bad_name[] = "may have only a-z, 0-9, - and _";
static const char twice[] = "is there twice";
static const char coordinated[] = "is the queue of a saga; name the queue of a participant";

const relmq__saga_settings *relmq__settings_saga(const relmq__settings *s, const char *queue)
{
	for (size_t i = 0; i < s->saga_count; i++)
		if (strcmp(s->sagas[i].queue, queue) == 0)
			return &s->sagas[i];
	return NULL;
}

const relmq__consumer_queue *relmq__settings_consumed(const relmq__settings *s, const char *queue)
{
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		if (strcmp(s->consumer.queues[i].queue, queue) == 0)
			return &s->consumer.queues[i];
	return NULL;
}

bool relmq__settings_saga_names(const relmq__saga_settings *saga, const char *queue)
{
	for (size_t i = 0; i < saga->step_count; i++)
		if (strcmp(saga->steps[i].command, queue) == 0 || strcmp(saga->steps[i].undo, queue) == 0)
			return true;
	return strcmp(saga->queue, queue) == 0 || strcmp(saga->undo, queue) == 0 || strcmp(saga->done, queue) == 0;
}

static bool is_name(const char *name)
{
	return name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-_")] == '\0';
}

static fault step_fault(const relmq__settings *s, const relmq__saga_settings *saga, const relmq__saga_step *step)
{
	const relmq__consumer_queue *undo = relmq__settings_consumed(s, step->undo);

	if (!is_name(step->name))
		return (fault){ "name", step->name, bad_name };
	if (strcmp(step->name, "undo") == 0 || strcmp(step->name, "done") == 0)
		return (fault){ "name", step->name, "is reserved for the saga's own message; choose another name" };
	for (const relmq__saga_step *other = saga->steps; other < step; other++)
		if (strcmp(other->name, step->name) == 0)
			return (fault){ "name", step->name, twice };

	if (!step->optional && step->undo[0] == '\0')
		return (
		    fault){ "undo", step->name, "is a required step and needs an undo; name a queue, or set optional" };

	if (relmq__settings_saga(s, step->command) != NULL)
		return (fault){ "command", step->command, coordinated };
	if (relmq__settings_saga(s, step->undo) != NULL)
		return (fault){ "undo", step->undo, coordinated };
	if (undo != NULL && strcmp(undo->undoes, step->command) != 0)
		return (
		    fault){ "undo", step->undo, "needs the key undoes in consumer.queues, with the command's queue" };
	return (fault){ 0 };
}

static fault saga_fault(const relmq__settings *s, const relmq__saga_settings *saga)
{
	const relmq__consumer_queue *own = relmq__settings_consumed(s, saga->queue);

	if (!is_name(saga->name))
		return (fault){ "name", saga->name, bad_name };
	for (const relmq__saga_settings *other = s->sagas; other < saga; other++)
		if (strcmp(other->name, saga->name) == 0)
			return (fault){ "name", saga->name, twice };

	if (relmq__settings_saga(s, saga->queue) != saga)
		return (fault){ "queue", saga->queue, "belongs to another saga; give each saga its own queue" };
	if (own != NULL && own->handler.kind != RELMQ__HANDLER_SAGA)
		return (fault){ "queue", saga->queue,
			"has another handler in consumer.queues; give the saga its own queue" };

	if (relmq__settings_saga(s, saga->undo) != NULL)
		return (fault){ "undo", saga->undo, coordinated };
	if (relmq__settings_saga(s, saga->done) != NULL)
		return (fault){ "done", saga->done, coordinated };
	return (fault){ 0 };
}

static fault queue_fault(const relmq__settings *s, const relmq__consumer_queue *q)
{
	const relmq__consumer_queue *command = relmq__settings_consumed(s, q->undoes);
	if (q->handler.kind == RELMQ__HANDLER_SAGA && relmq__settings_saga(s, q->queue) == NULL)
		return (
		    fault){ "queue", q->queue, "has a handler of kind saga, but no entry of sagas names this queue" };
	if (q->undoes[0] == '\0')
		return (fault){ 0 };

	if (q->handler.kind == RELMQ__HANDLER_SAGA)
		return (fault){ "undoes", q->undoes, "cannot be undone by the queue of a saga; remove the key" };
	if (relmq__settings_saga(s, q->undoes) != NULL)
		return (fault){ "undoes", q->undoes, coordinated };
	if (command == NULL)
		return (fault){ "undoes", q->undoes, "is not in consumer.queues; command and undo belong in one file" };
	if (command->undoes[0] != '\0')
		return (fault){ "undoes", q->undoes, "gets undos itself; name the queue of the commands" };
	if ((command->handler.kind == RELMQ__HANDLER_SQL) != (q->handler.kind == RELMQ__HANDLER_SQL))
		return (fault){ "undoes", q->undoes, "has another kind of handler; both must be sql, or neither" };
	return (fault){ 0 };
}

static void check_saga(const relmq__settings *s, size_t i, relmq__faults *f)
{
	const relmq__saga_settings *saga = &s->sagas[i];
	fault wrong = saga_fault(s, saga);
	if (wrong.key != NULL)
		relmq__faults_refuse(f, "sagas[%zu].%s: \"%s\" %s", i, wrong.key, wrong.value, wrong.why);

	for (size_t j = 0; j < saga->step_count; j++) {
		wrong = step_fault(s, saga, &saga->steps[j]);
		if (wrong.key != NULL && !relmq__faults_touch(f, "sagas[%zu].steps[%zu]", i, j))
			relmq__faults_refuse(
			    f, "sagas[%zu].steps[%zu].%s: \"%s\" %s", i, j, wrong.key, wrong.value, wrong.why);
	}
}

/* Adds a saga's queue to consumer.queues. The entry is parsed from JSON, so that it gets all defaults. */
static relmq_code add_queue(relmq__consumer_settings *c, const char *queue, const char *file, relmq__error *err)
{
	relmq__buf text = { 0 };
	if (!relmq__array_extend(&c->queues, c->queue_count, sizeof(*c->queues)))
		return relmq__fail_nomem(err);
	relmq__consumer_queue *added = &c->queues[c->queue_count++];

	relmq__json_object(&text, NULL);
	relmq__json_string(&text, "queue", queue);
	relmq__json_object(&text, "handler");
	relmq__json_string(&text, "kind", "saga");
	relmq__json_end_object(&text);
	relmq__json_end_object(&text);

	relmq_code rc = text.failed ? relmq__fail_nomem(err)
	                            : relmq__config_read_text(relmq__consumer_queue_keys, file, text.data, added, err);
	relmq__buf_free(&text);
	return rc;
}

/* Every rule here looks queues up by their names, and asks for their roles. */
static bool are_roles_in_doubt(const relmq__faults *f)
{
	return relmq__faults_touch(
	    f, "sagas[].queue consumer.queues[].queue consumer.queues[].undoes consumer.queues[].handler.kind");
}

void relmq__settings_complete_sagas(relmq__settings *s, relmq__faults *f)
{
	if (are_roles_in_doubt(f))
		return;

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		fault wrong = queue_fault(s, &s->consumer.queues[i]);
		if (wrong.key != NULL)
			relmq__faults_refuse(
			    f, "consumer.queues[%zu].%s: \"%s\" %s", i, wrong.key, wrong.value, wrong.why);
	}

	for (size_t i = 0; i < s->saga_count && !are_roles_in_doubt(f); i++) {
		relmq__error err = {};
		check_saga(s, i, f);
		if (relmq__settings_consumed(s, s->sagas[i].queue) != NULL)
			continue;
		if (add_queue(&s->consumer, s->sagas[i].queue, f->file, &err) != RELMQ_OK)
			f->lacks_memory = true; /* a saga's queue has the range of a consumer's */
	}

	if (s->consumer.queue_count > RELMQ__QUEUES_MAX)
		relmq__faults_refuse(
		    f, "sagas: with consumer.queues these are over %d queues; use two files", RELMQ__QUEUES_MAX);
}
