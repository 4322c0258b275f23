/* admin/problems/audit.c - reads what the audit has found, puts it into words, and has the rules about it. */
#include <time.h>

#include "admin/problems/obstacles.h"
#include "admin/problems/parts.h"
#include "admin/problems/rule.h"
#include "base/error.h"
#include "base/fit.h"
#include "db/times.h"

enum { QUEUE, BEGAN, UNTIL, LOOKED, OBSTACLE, MISSING, FIRST, LAST, EXAMPLES, UNJUDGED, SERVICE, STALLED };
enum { STALE_MS = 60000, STALE_INTERVALS = 4 };

static const char no_round[] = "no audit runs: start `relmq serve` and read its log, or run `relmq audit`";
static const char denied[] = "relmq_audit cannot be read: run `relmq setup`, and check the account's rights";

static void take_row(const relmq__snapshot *s, relmq__seen_audit *a, MYSQL_ROW row)
{
	int64_t stale_us = (STALE_MS + STALE_INTERVALS * s->settings->alerts.interval_ms) * 1000;

	*a = (relmq__seen_audit){ .began_us = relmq__field_number(row[BEGAN]),
		.until_us = relmq__field_number(row[UNTIL]),
		.missing = relmq__field_number(row[MISSING]),
		.first_us = relmq__field_number(row[FIRST]),
		.last_us = relmq__field_number(row[LAST]),
		.unjudged = relmq__field_number(row[UNJUDGED]),
		.looked_us = relmq__field_number(row[row[LOOKED] != NULL ? LOOKED : BEGAN]),
		.is_running = s->clock_us - relmq__field_number(row[LOOKED]) <= stale_us };

	int64_t stalled_us = relmq__field_number(row[STALLED]);
	if (stalled_us != 0 && row[OBSTACLE][0] != '\0')
		a->stalled_us = stalled_us > a->until_us ? stalled_us : a->until_us;

	relmq__report_copy_text(a->obstacle, sizeof(a->obstacle), row[OBSTACLE]);
	relmq__report_copy_text(a->examples, sizeof(a->examples), row[EXAMPLES] != NULL ? row[EXAMPLES] : "");

	const char *why = row[OBSTACLE];
	if (!a->is_running)
		why = no_round;
	else if (why[0] == '\0' && a->until_us == 0)
		why = "the audit has only just begun";
	a->part.known = why[0] == '\0';
	relmq__report_copy_text(a->part.why, sizeof(a->part.why), why);
}

const relmq__seen_queue *relmq__consumed_queue(const relmq__snapshot *s, const char *name)
{
	const relmq__seen_queue *q;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		if (relmq__is_consumed_here(q) && strcmp(q->name, name) == 0)
			break;
	return q;
}

const relmq__seen_queue *relmq__own_or_remote_queue(const relmq__snapshot *s, size_t index)
{
	size_t own = s->queue_count + s->other_count;
	if (index < own)
		return relmq__snapshot_queue(s, index);
	return index - own < s->remote.count ? &s->remote.items[index - own] : NULL;
}

const relmq__seen_queue *relmq__next_audited(const relmq__snapshot *s, size_t *at)
{
	for (;;) {
		const relmq__seen_queue *q = relmq__own_or_remote_queue(s, (*at)++);
		if (q == NULL || q->audit.service[0] != '\0' || relmq__is_audited(s, q))
			return q;
	}
}

/* The obstacle of another service's queue may be that service's own sentence. */
static void omit_commands(relmq__seen_audit *a)
{
	relmq__buf text = { 0 };
	bool is_why = strcmp(a->part.why, a->obstacle) == 0;
	if (a->obstacle[0] == '\0' || strcmp(a->obstacle, RELMQ__OBSTACLE_OWN_TABLES) == 0)
		return;

	relmq__proposal_omit(&text, a->obstacle, RELMQ__ASK_THAT_SERVICE);
	relmq__report_copy_text(
	    a->obstacle, sizeof(a->obstacle), text.failed ? "out of memory" : relmq__buf_text(&text));
	if (is_why)
		relmq__report_copy_text(a->part.why, sizeof(a->part.why), a->obstacle);
	relmq__buf_free(&text);
}

/* The row of a service that is not listed here counts only while it has missing messages, or while the rounds of
 * another configuration meet an obstacle. */
static bool take_remote_rows(relmq__snapshot *s, MYSQL_RES *rows)
{
	s->remote.items = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(*s->remote.items));

	mysql_data_seek(rows, 0);
	for (MYSQL_ROW row; s->remote.items != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__seen_queue *q = &s->remote.items[s->remote.count];
		take_row(s, &q->audit, row);

		bool counts = row[SERVICE][0] != '\0' &&
		    (q->audit.missing > 0 || (q->audit.is_running && q->audit.stalled_us != 0));
		for (size_t i = 0; s->settings->audit && i < s->settings->service_count; i++)
			counts = counts || strcmp(s->settings->services[i].name, row[SERVICE]) == 0;
		if (!counts || relmq__consumed_queue(s, row[QUEUE]) != NULL)
			continue;

		s->remote.count++;
		relmq__report_copy_text(q->work.name, sizeof(q->work.name), row[QUEUE]);
		q->name = q->work.name;
		omit_commands(&q->audit);
		relmq__report_copy_text(q->audit.service, sizeof(q->audit.service), row[SERVICE]);
	}

	return s->remote.items != NULL;
}

/* A database that was not migrated lacks stalled_at. */
static bool read_rows(relmq__db *db, MYSQL_RES **rows, relmq_error *err)
{
	char columns[512];
	(void) snprintf(columns, sizeof(columns),
	    "queue, %s, %s, %s, obstacle, missing, %s, %s, examples, unjudged, service", RELMQ__EPOCH_US("began_at"),
	    RELMQ__EPOCH_US("accounted_at"), RELMQ__EPOCH_US("looked_at"), RELMQ__EPOCH_US("first_sent_at"),
	    RELMQ__EPOCH_US("last_sent_at"));

	relmq_code code =
	    relmq__db_askf(db, rows, err, "SELECT %s, %s FROM relmq_audit", columns, RELMQ__EPOCH_US("stalled_at"));
	if (code == RELMQ_EDB && err->native == ER_BAD_FIELD_ERROR) {
		*err = (relmq_error) RELMQ_ERROR_INIT;
		code = relmq__db_askf(db, rows, err, "SELECT %s, NULL FROM relmq_audit", columns);
	}
	return code == RELMQ_OK;
}

/* Reads the table also without the key `audit`, or one service's `relmq serve` would close another's tickets. */
void relmq__inspect_audit(relmq__db *db, relmq__snapshot *s)
{
	relmq_error err = RELMQ_ERROR_INIT;
	MYSQL_RES *rows = NULL;
	relmq__seen_queue *q;

	bool is_read = false;
	if (db != NULL)
		is_read = read_rows(db, &rows, &err);

	s->audit_unreadable = relmq__reports_remedy(&err) != NULL;
	if (s->audit_unreadable)
		(void) relmq__fail(&err, RELMQ_ESCHEMA, 0, "%s", denied);
	else if (db == NULL || is_read)
		(void) relmq__fail(&err, RELMQ_EDB, 0, "%s", is_read ? no_round : s->tables.why);

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		q->audit.missing = RELMQ__UNCOUNTED;
		(void) relmq__known_set(&q->audit.part, err.code, &err);

		if (is_read)
			mysql_data_seek(rows, 0);
		for (MYSQL_ROW row; is_read && (row = mysql_fetch_row(rows)) != NULL;)
			if (strcmp(q->name, row[QUEUE]) == 0)
				take_row(s, &q->audit, row);

		if ((is_read || s->audit_unreadable) && !relmq__is_audited(s, q))
			q->audit.part.known = true;
	}

	if (is_read)
		err.code = take_remote_rows(s, rows) ? RELMQ_OK : relmq__fail_nomem(&err);
	(void) relmq__known_set(&s->remote.part, err.code, &err);
	mysql_free_result(rows);
}

typedef struct moment {
	char text[24];
} moment;

/* A time in UTC, with its date unless that is the snapshot's. */
static moment say_time(const relmq__snapshot *s, int64_t at_us)
{
	const int64_t day_us = INT64_C(86'400'000'000);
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
		(void) relmq__fit_text(said.text, sizeof(said.text), "%lld missing, sent from %s to %s UTC, such as %s",
		    (long long) a->missing, say_time(s, a->first_us).text, say_time(s, a->last_us).text, a->examples);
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
		relmq__evaluation_yes(e, a->stalled_us, "%s%s%s%s; its last round was %s ago",
		    a->service[0] != '\0' ? "at service " : "", a->service, a->service[0] != '\0' ? ", " : "",
		    a->obstacle, relmq__evaluation_ago(e, a->looked_us / 1000).text);
}

/* A backlog, or the time between two rounds, may delay the audit until sent rows are about to be purged unseen. */
static void check_retention(relmq__evaluation *e, const relmq__seen_audit *a)
{
	int64_t kept_us = e->snapshot->settings->publisher.sent_retention_ms * 1000;
	int64_t since_us = a->is_running ? a->until_us : a->looked_us;
	if (since_us != 0 && kept_us > 0 && e->snapshot->clock_us - since_us >= kept_us / 10 * 9)
		relmq__evaluation_yes(e, since_us, "publisher.sent_retention runs out, and %s",
		    a->is_running ? "the audit has not caught up: work off the queue's backlog, or raise that key"
		                  : no_round);
}

static void find_stall(relmq__evaluation *e, const relmq__seen_queue *q)
{
	const relmq__snapshot *s = e->snapshot;
	bool is_wanted = relmq__is_audited(s, q) || (s->settings->audit && q->audit.service[0] != '\0');

	if (!s->settings->audit)
		relmq__evaluation_advise(e, RELMQ__NO_COMMAND);

	if (s->audit_unreadable) {
		if (is_wanted)
			relmq__evaluation_yes(e, 0, "%s", denied);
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
