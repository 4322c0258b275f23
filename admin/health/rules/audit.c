/* admin/health/rules/audit.c - puts into words what the audit has found, and has the rules about it. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "admin/health/inspect/obstacles.h"
#include "admin/health/rules/rule.h"
#include "base/clock.h"
#include "base/fit.h"

typedef struct moment {
	char text[24];
} moment;

/* A time in UTC, with its date unless that is the snapshot's. */
static moment say_time(const relmq__snapshot *s, int64_t at_us)
{
	constexpr int64_t day_us = 86'400'000'000;
	moment m;
	struct tm utc;
	time_t at = (time_t) (at_us / 1'000'000);
	(void) strftime(
	    m.text, sizeof(m.text), at_us / day_us == s->clock_us / day_us ? "%T" : "%F %T", gmtime_r(&at, &utc));
	return m;
}

relmq__audit_text relmq__audit_say(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	const relmq__seen_audit *a = &q->audit;
	relmq__audit_text said;
	char unjudged[160] = "";

	if (a->unjudged > 0)
		(void) snprintf(unjudged, sizeof(unjudged),
		    ", except %lld that may have expired, are too old to judge, were deleted by SQL,"
		    " or went to an exchange of unknown type",
		    (long long) a->unjudged);

	if (a->missing > 0)
		(void) relmq__fit_text(said.text, sizeof(said.text), "%s",
		    relmq__sentence_of("%lld missing, sent from %s to %s UTC, such as %s", (long long) a->missing,
		        say_time(s, a->first_us).text, say_time(s, a->last_us).text, a->examples)
		        .text);
	else if (a->until_us == 0)
		(void) relmq__fit_text(said.text, sizeof(said.text), "not known: %s", a->part.why);
	else
		(void) relmq__fit_text(said.text, sizeof(said.text),
		    "all accounted for up to %s UTC, since %s, of what this database has sent%s%s%s",
		    say_time(s, a->until_us).text, say_time(s, a->began_us).text, unjudged,
		    a->part.known ? "" : "; after that not known: ", a->part.why);

	relmq__proposal_copy(said.text, sizeof(said.text), said.text);
	return said;
}

static void name_first_missing(relmq__evaluation *e, const relmq__seen_audit *a)
{
	const char *end = a->missing > 1 ? strstr(a->examples, ", ") : NULL;
	relmq__evaluation_example(e, a->examples, end != NULL ? (size_t) (end - a->examples) : strlen(a->examples));
}

static void find_missing(relmq__evaluation *e, const relmq__seen_queue *q)
{
	const char *service = q->audit.service;
	if (q->audit.missing > 0)
		name_first_missing(e, &q->audit);

	if (q->audit.missing > 0)
		relmq__evaluation_yes(e, 0,
		    "%s%s%s%s; send them again, or give them up with `relmq acknowledge --queue %s`",
		    service[0] != '\0' ? "at service " : "", service, service[0] != '\0' ? ", " : "",
		    relmq__audit_say(e->snapshot, q).text, relmq__shell_quoted(q->name).text);
	else if (!q->audit.part.known && (q->audit.is_running || e->snapshot->audit_unreadable))
		relmq__evaluation_not_known(e, q->audit.part.why); /* if that lasts, it is audit-stalled */
	else
		(void) relmq__evaluation_knows(e, &q->audit.part);
}

/* Applies a rule to e->queue, or in the turn without a queue to the queues of other services. */
static void apply(relmq__evaluation *e, void (*find)(relmq__evaluation *, const relmq__seen_queue *))
{
	const relmq__snapshot *s = e->snapshot;

	if (e->queue != NULL) {
		find(e, e->queue);
		return;
	}

	if (relmq__evaluation_knows(e, &s->all_queues) && s->settings->audit && s->settings->service_count > 0)
		(void) relmq__evaluation_knows(e, &s->remote.part);

	for (const relmq__seen_queue *q = s->remote.items; q < s->remote.items + s->remote.count; q++) {
		e->subject = q->name;
		relmq__evaluation_advise(e, e->rule->command);
		find(e, q);
	}
}

void relmq__find_messages_missing(relmq__evaluation *e)
{
	apply(e, find_missing);
}

static bool is_service_down(const relmq__snapshot *s, const char *name)
{
	for (size_t i = 0; i < s->settings->service_count; i++)
		if (strcmp(s->settings->services[i].name, name) == 0)
			return s->services[i].answers == RELMQ__SERVICE_FAILS;
	return false;
}

/* Has a consumer subscribed since the last round, with the next one about to come? An outage has then just ended. */
static bool is_outdated(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	for (size_t i = 0; q->audit.is_running && i < s->consumers.process_count; i++) {
		const relmq__process_report *p = &s->consumers.processes[i];
		if (p->live && strcmp(p->queue, q->name) == 0 &&
		    (p->report.unacked.at_ms - p->report.unacked.steady_ms) * 1000 > q->audit.looked_us)
			return true;
	}
	return false;
}

/* An obstacle counts only for as long as rounds have met it: the next `relmq audit` from cron may be hours away. */
static void check_obstacle(relmq__evaluation *e, const relmq__seen_queue *q)
{
	const relmq__seen_audit *a = &q->audit;
	if (a->stalled_us == 0 || a->looked_us - a->stalled_us < e->limits->message_stuck_ms * 1000)
		return;

	if (relmq__obstacle_is_harmless(a->obstacle) || is_service_down(e->snapshot, a->service) ||
	    is_outdated(e->snapshot, q))
		relmq__evaluation_not_known(e, a->obstacle);
	else
		relmq__evaluation_yes(e, a->stalled_us, "%s%s%s" RELMQ__OWN "; its last round was %s ago",
		    a->service[0] != '\0' ? "at service " : "", a->service, a->service[0] != '\0' ? ", " : "",
		    a->obstacle, relmq__evaluation_ago(e, a->looked_us / 1000).text);
}

/* A backlog, or the time between two rounds, may delay the audit until sent rows are about to be purged unseen. */
static void check_retention(relmq__evaluation *e, const relmq__seen_audit *a)
{
	int64_t kept_us = e->snapshot->settings->publisher.sent_retention_ms * 1000;
	int64_t since_us = a->is_running ? a->until_us : a->looked_us;
	if (since_us != 0 && kept_us > 0 && e->snapshot->clock_us - since_us >= kept_us / 10 * 9)
		relmq__evaluation_yes(e, since_us, "publisher.sent_retention runs out, and " RELMQ__OWN,
		    a->is_running ? "the audit has not caught up: work off the queue's backlog, or raise that key"
		                  : RELMQ__NO_AUDIT_RUNS);
}

static void find_stall(relmq__evaluation *e, const relmq__seen_queue *q)
{
	const relmq__snapshot *s = e->snapshot;
	bool is_wanted = relmq__is_audited(s, q) || (s->settings->audit && q->audit.service[0] != '\0');

	if (!s->settings->audit)
		relmq__evaluation_advise(e, RELMQ__NO_COMMAND);

	if (s->audit_unreadable) {
		if (is_wanted)
			relmq__evaluation_yes(e, 0, RELMQ__OWN, RELMQ__AUDIT_UNREADABLE);
		return;
	}

	if (!relmq__evaluation_knows(e, &s->remote.part))
		return;

	if (is_wanted || q->audit.is_running)
		check_obstacle(e, q);
	if (is_wanted && strstr(q->audit.obstacle, RELMQ__OBSTACLE_RETIRED) == NULL)
		check_retention(e, &q->audit);
}

void relmq__find_audit_stalled(relmq__evaluation *e)
{
	apply(e, find_stall);
}
