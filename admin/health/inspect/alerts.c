/* admin/health/inspect/alerts.c - finds alerts that a recipient has not accepted in time. */
#include "admin/health/inspect/parts.h"
#include "db/times.h"

/* Counts the alerts that are late for the recipient `to`, and finds when the oldest fell due. A recipient that this
 * configuration lacks (`is_set` is false) counts while another instance still tries to send there. Alerts about
 * alert-undelivered itself do not count: they would keep that problem open. */
static relmq_code read_late(relmq__db *db, relmq__snapshot *s, const char *to, bool is_set, relmq__error *err)
{
	const relmq__alerts_settings *a = &s->settings->alerts;
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT COUNT(*), %s FROM"
	    " (SELECT name, opened_at, closed_at, %s_told AS told, %s_after AS next_at FROM relmq_problem) AS ticket"
	    " WHERE name <> 'alert-undelivered' AND (%d OR next_at > NOW() - INTERVAL 10 MINUTE) AND told IN (0, 1)"
	    " AND IF(told = 0, opened_at, closed_at + INTERVAL %lld MICROSECOND) < NOW(3) - INTERVAL %lld MICROSECOND",
	    RELMQ__EPOCH_US("MIN(IF(told = 0, opened_at, closed_at))"), to, to, is_set,
	    (long long) a->retry_delay_ms * 1000, (long long) (a->timeout_ms + a->interval_ms) * 1000);

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL && relmq__field_number(row[0]) > s->undelivered.count) {
		s->undelivered.count = relmq__field_number(row[0]);
		s->undelivered.since_us = relmq__field_number(row[1]);
		s->undelivered.recipient = to;
	}

	mysql_free_result(res);
	return code != RELMQ_OK && !is_set && relmq__reports_remedy(err) != NULL ? RELMQ_OK : code;
}

/* Only `relmq serve` can see that a fact stays unread. Its ticket tells `relmq status`, and a restarted instance. */
static void read_unread_since(relmq__db *db, relmq__snapshot *s)
{
	relmq__error ignored;
	(void) relmq__db_number(db, 0, &s->unread_since_us, &ignored,
	    "SELECT %s FROM relmq_problem WHERE name = 'cannot-check' AND closed_at IS NULL", RELMQ__EPOCH_US("since"));
}

void relmq__inspect_alerts(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	relmq_code code = read_late(db, s, "url", s->settings->alerts.url[0] != '\0', &err);
	if (code == RELMQ_OK)
		code = read_late(db, s, "command", s->settings->alerts.command_count > 0, &err);
	(void) relmq__known_set(&s->undelivered.part, code, &err);
	read_unread_since(db, s);
}
