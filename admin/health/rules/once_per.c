/* admin/health/rules/once_per.c - the hints about what makes a queue's message a duplicate: `once_per` and
 * `id_from`. */
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "admin/health/rules/findings.h"
#include "base/cell.h"
#include "base/fit.h"

static bool is_set(const char *key)
{
	return key != NULL && key[0] != '\0';
}

/* Whether a consumer that runs now reports the incident at `offset` in its report. */
static bool is_reported_live(const relmq__snapshot *s, const relmq__queue_report *q, size_t offset)
{
	for (size_t i = 0; i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		const relmq__report_incident *incident = (const void *) ((const char *) &p->report + offset);
		if (p->live && incident->at_ms != 0 && strcmp(p->queue, q->queue) == 0)
			return true;
	}
	return false;
}

/* The reports keep an incident after its consumer has ended. So the hint lasts until the configuration is changed. */
relmq__bottleneck_text relmq__unused_id_from_say(const relmq__snapshot *s, const relmq__queue_report *q)
{
	relmq__bottleneck_text t = { "" };
	if (q == NULL || q->sum.id_from_unused.at_ms == 0)
		return t;

	const relmq__consumer_queue *entry = relmq__settings_consumed(s->settings, q->queue);
	bool is_configured = entry != NULL && is_set(entry->id_from) && !is_set(entry->once_per);
	if (is_configured || is_reported_live(s, q, offsetof(relmq__report, id_from_unused)))
		(void) snprintf(t.text, sizeof(t.text), RELMQ__ID_FROM_UNUSED, q->sum.id_from_unused.msg_id);
	return t;
}

relmq__bottleneck_text relmq__unused_once_per_say(const relmq__snapshot *s, const relmq__queue_report *q)
{
	relmq__bottleneck_text t = { "" };
	if (q == NULL || q->sum.once_per_unused.at_ms == 0)
		return t;

	const relmq__consumer_queue *entry = relmq__settings_consumed(s->settings, q->queue);
	bool is_configured = entry != NULL && is_set(entry->once_per);
	if (is_configured || is_reported_live(s, q, offsetof(relmq__report, once_per_unused)))
		(void) snprintf(t.text, sizeof(t.text), RELMQ__ONCE_PER_UNUSED, q->sum.once_per_unused.msg_id);
	return t;
}
