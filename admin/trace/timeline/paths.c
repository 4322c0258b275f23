/* admin/trace/timeline/paths.c - reads a message's values as its consumer would. No table has them before the message
 * has run, so an unsent, waiting or parked message is found only by its contents. */
#include <stdio.h>
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "mq/fields.h"
#include "records/message/source.h"
#include "records/message/step_row.h"

/* Not for "business_key" alone, which every table has, nor for values that are not in the message. */
static bool is_path(const char *from)
{
	relmq__error ignored;
	relmq__source source;
	return strchr(from, '\n') != NULL ||
	    (relmq__source_parse_key(&source, from, &ignored) == RELMQ_OK && source.source != RELMQ__SOURCE_NONE &&
	        source.source != RELMQ__SOURCE_QUEUE);
}

void relmq__trace_add_own_paths(relmq__trace *t, const relmq__settings *s)
{
	for (const relmq__dlx_queue *q = s->dlx.queues; q < s->dlx.queues + s->dlx.queue_count; q++)
		relmq__trace_add_path(t, (relmq__trace_path){ q->queue, .from = "" });

	for (const relmq__consumer_queue *q = s->consumer.queues; q < s->consumer.queues + s->consumer.queue_count;
	     q++) {
		const char *texts[] = { q->once_per, q->key_from, q->id_from };

		for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
			if (texts[i] != NULL && is_path(texts[i]))
				relmq__trace_add_path(t, (relmq__trace_path){ q->queue, .from = texts[i] });
		}
	}
}

/* Empty: the message has no such value. */
static amqp_bytes_t read_part(const char *from, relmq__msg *msg, relmq__source_body *body)
{
	char why[RELMQ__SOURCE_WHY_SIZE];
	relmq__error ignored;
	relmq__source source = { .source = RELMQ__SOURCE_BUSINESS_KEY };

	if (strcmp(from, "business_key") != 0 && relmq__source_parse_key(&source, from, &ignored) != RELMQ_OK)
		return amqp_empty_bytes;
	return relmq__source_read_with(&source, msg, body, why);
}

static bool leads_to(const char *from, relmq__msg *msg, relmq__source_body *body, const char *value)
{
	char parts[RELMQ__ONCE_PER_TEXT_MAX + 1];
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf entity = {};
	(void) snprintf(parts, sizeof(parts), "%s", from);

	for (char *rest = parts; rest != NULL;) {
		const amqp_bytes_t part = read_part(strsep(&rest, "\n"), msg, body);
		if (relmq__bytes_are(part, value))
			return true;
		relmq__entity_add_part(&entity, part.bytes, part.len);
	}
	return strchr(from, '\n') != NULL && !entity.failed && strcmp(relmq__buf_text(&entity), value) == 0;
}

bool relmq__trace_has_paths(const relmq__trace *t)
{
	for (size_t i = 0; i < t->path_count; i++)
		if (t->paths[i].is_new)
			return true;
	return false;
}

bool relmq__trace_has_value(const relmq__trace *t, relmq__msg *msg, const char *value)
{
	[[gnu::cleanup(relmq__source_close_body)]] relmq__source_body body = {};

	if (relmq__bytes_are(relmq__msg_header_bytes(msg, "x-relmq-key"), value))
		return true;

	for (const relmq__trace_path *p = t->paths; p < t->paths + t->path_count; p++)
		if (p->is_new && leads_to(p->from, msg, &body, value))
			return true;
	return false;
}
