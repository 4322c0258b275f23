/* admin/health/rules/failing.c - the queues whose calls fail, before that has lasted long enough to be a problem. */
#include <stdio.h>
#include <time.h>

#include "admin/health/rules/rule.h"
#include "base/shorten.h"
#include "program/uncounted.h"
#include "json/write.h"

/* failing_ms in the queue's row goes on when the queue moves to another process. */
int64_t relmq__seen_failing_ms(const relmq__seen_queue *q)
{
	int64_t for_ms = q->report->sum.bottleneck.for_ms;
	return q->row != NULL && q->row->failing_ms > for_ms ? q->row->failing_ms : for_ms;
}

int64_t relmq__seen_uncounted_until_us(const relmq__seen_queue *q)
{
	if (q == NULL || q->consumer == NULL || q->deferred.failing_us == 0)
		return 0;
	return relmq__seen_unpaused_us(q, q->deferred.failing_us) + q->consumer->outage_limit_ms * 1000;
}

bool relmq__seen_is_uncounted(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	int64_t until_us = relmq__seen_uncounted_until_us(q);
	return q != NULL && q->deferred.waits_at_no_cost && (until_us == 0 || until_us > s->clock_us);
}

/* A consumer reports a pause only after a failed call of its own. After a restart, only the tables show the outage. */
bool relmq__failing_of(
    const relmq__snapshot *s, const relmq__findings *findings, const relmq__seen_queue *q, relmq__failing *out)
{
	if (!s->reports.known || q->report == NULL || q->report->live == 0 || relmq__seen_at_rest(q) ||
	    relmq__findings_answer(findings, "queue-paused", q->name) == RELMQ__YES ||
	    relmq__findings_answer(findings, "statement-fails", q->name) == RELMQ__YES)
		return false;

	const relmq__report_bottleneck *b = &q->report->sum.bottleneck;
	if (b->cause >= RELMQ__CAUSE_PAUSE)
		*out = (relmq__failing){ q->name, (q->report->reported_at_ms - relmq__seen_failing_ms(q)) * 1000,
			.reason = b->reason[0] != '\0' ? b->reason : "no reason given" };
	else if (q->row != NULL && q->row->failing_ms > 0 && q->deferred.in_outage)
		*out = (relmq__failing){ q->name, s->clock_us - q->row->failing_ms * 1000,
			.reason = "messages wait for the handler's service; the list of waiting messages says why" };
	else
		return false;

	out->until_us = relmq__seen_uncounted_until_us(q);
	out->is_uncounted = relmq__seen_is_uncounted(s, q);
	return true;
}

bool relmq__failing_next(const relmq__snapshot *s, const relmq__findings *findings, size_t *at, relmq__failing *out)
{
	for (const relmq__seen_queue *q; (q = relmq__snapshot_queue(s, (*at)++)) != NULL;)
		if (relmq__failing_of(s, findings, q, out))
			return true;
	return false;
}

size_t relmq__failing_count(const relmq__snapshot *s, const relmq__findings *findings)
{
	relmq__failing failing;
	size_t count = 0;
	for (size_t at = 0; relmq__failing_next(s, findings, &at, &failing);)
		count++;
	return count;
}

relmq__bottleneck_text relmq__failing_say(const relmq__failing *failing)
{
	relmq__bottleneck_text t = { "" };
	struct tm utc = { 0 };
	time_t since = (time_t) (failing->since_us / 1'000'000);
	(void) gmtime_r(&since, &utc);

	relmq__uncounted_text advice = { "" };
	if (failing->is_uncounted)
		advice = relmq__uncounted_say(failing->queue, failing->until_us);
	relmq__proposal_copy(advice.text, sizeof(advice.text), advice.text);

	relmq__sentence whole = relmq__sentence_of("failing since %02d:%02d UTC: %s%s" RELMQ__OWN, utc.tm_hour,
	    utc.tm_min, failing->reason, failing->is_uncounted ? "; " : "", advice.text);
	relmq__shorten(t.text, sizeof(t.text), whole.text);
	return t;
}

void relmq__failing_json(const relmq__snapshot *s, const relmq__findings *findings, relmq__buf *out)
{
	relmq__failing failing;

	relmq__json_array(out, "failing");
	for (size_t at = 0; relmq__failing_next(s, findings, &at, &failing);) {
		relmq__json_object(out, NULL);
		relmq__json_string(out, "queue", failing.queue);
		relmq__json_time(out, "since", failing.since_us, 0);
		relmq__json_string(out, "reason", failing.reason);
		relmq__json_time(out, "attempts_count_from", failing.is_uncounted ? failing.until_us : 0, 0);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}
