/* records/vhost.c - reads and writes the outbox's virtual host, and compares a configuration with it. */
#include "records/vhost.h"

#include <jansson.h>
#include <string.h>

#include "base/error.h"
#include "db/times.h"
#include "records/broker_row.h"
#include "records/report_read.h"

static relmq_code unless_denied(const relmq__db *db, relmq_code code)
{
	return code == RELMQ_ESCHEMA || (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT) ? RELMQ_OK : code;
}

static void copy_name(char to[RELMQ__VHOST_SIZE], const char *name)
{
	(void) snprintf(to, RELMQ__VHOST_SIZE, "%s", name != NULL ? name : "");
}

/* --- the record ------------------------------------------------------------------------------ */

relmq_code relmq__vhost_read(relmq__db *db, relmq__vhost_record *out, relmq_error *err)
{
	enum { NAME, FORMER, PINNED, EPOCH, MOVED_US };
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT vhost, former_vhost, vhost_pinned, epoch, %s FROM outbox_lease WHERE shard = 0",
	    RELMQ__EPOCH_US("moved_at"));

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	*out = (relmq__vhost_record){ .is_readable = row != NULL };
	if (row != NULL) {
		copy_name(out->name, row[NAME]);
		copy_name(out->former, row[FORMER]);
		out->is_pinned = relmq__field_number(row[PINNED]) != 0;
		out->moved_us = relmq__field_number(row[MOVED_US]);
		out->has_run = relmq__field_number(row[EPOCH]) != 0;
	}

	mysql_free_result(rows);
	return unless_denied(db, code);
}

relmq_code relmq__vhost_write(relmq__db *db, const relmq__vhost *v, const char *vhost, bool pins, relmq_error *err)
{
	const relmq__vhost_record *read = &v->record;
	bool leaves = v->leaves[0] != '\0' && strcmp(v->leaves, vhost) != 0;
	return relmq__db_runf(db, NULL, err,
	    "UPDATE outbox_lease SET vhost = %s:bytes, former_vhost = NULLIF(%s:bytes, ''), vhost_pinned = %d%s"
	    " WHERE COALESCE(vhost, '') = %s:bytes AND COALESCE(vhost_pinned, 0) = %d",
	    vhost, leaves ? v->leaves : read->former, pins, leaves ? ", moved_at = NOW(6), moved_epoch = epoch" : "",
	    read->name, read->is_pinned);
}

/* The epochs begin at the time in milliseconds, above all earlier ones. So no relay settles a row that it has read
 * under a lease from before. */
relmq_code relmq__vhost_refill_leases(relmq__db *db, const relmq__vhost_record *record, relmq_error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_addf(&sql, "INSERT IGNORE INTO outbox_lease (shard, epoch%s) VALUES",
	    record->is_readable ? ", vhost, former_vhost, vhost_pinned, moved_at, moved_epoch" : "");

	for (unsigned i = 0; i < RELMQ__SHARDS; i++) {
		relmq__buf_addf(&sql, "%s (%u, " RELMQ__EPOCH_MS("NOW(6)"), i > 0 ? "," : "", i);
		if (record->is_readable)
			relmq__sql_addf(&sql,
			    ", NULLIF(%s:bytes, ''), NULLIF(%s:bytes, ''), %d,"
			    " " RELMQ__TIME_AT("NULLIF(%lld, 0)") ", %s",
			    record->name, record->former, record->is_pinned, (long long) record->moved_us,
			    record->moved_us != 0 ? "0" : "NULL");
		relmq__buf_adds(&sql, ")");
	}

	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__vhost_reset(relmq__db *db, const char *vhost, relmq_error *err)
{
	relmq_code code = relmq__db_runf(db, NULL, err,
	    "UPDATE outbox_lease SET vhost = NULLIF(%s:bytes, ''), former_vhost = NULL, vhost_pinned = NULL", vhost);
	return unless_denied(db, code);
}

relmq_code relmq__vhost_forget_former(relmq__db *db, relmq_error *err)
{
	relmq_code code = relmq__db_runf(db, NULL, err,
	    "UPDATE outbox_lease SET former_vhost = NULL WHERE former_vhost IS NOT NULL"
	    " AND NOT EXISTS (SELECT 1 FROM relmq_layout l WHERE l.vhost = former_vhost)"
	    " AND NOT EXISTS (SELECT 1 FROM relmq_loss WHERE acknowledged_at IS NULL)");
	return unless_denied(db, code);
}

relmq_code relmq__vhost_end_move(relmq__db *db, const char *former, uint64_t *ended, relmq_error *err)
{
	uint64_t shards = 0;
	relmq_code code = relmq__db_runf(
	    db, &shards, err, "UPDATE outbox_lease SET former_vhost = NULL WHERE former_vhost = %s:bytes", former);
	*ended = shards > 0;
	return code;
}

/* --- relays ---------------------------------------------------------------------------------- */

static void count_relay(relmq__other_relays *out, const char *own, const json_t *report, bool sends)
{
	const char *vhost = json_string_value(json_object_get(report, "vhost"));
	if (json_object_get(report, "without_broker") != NULL || (vhost != NULL && strcmp(vhost, own) == 0))
		return;
	out->live++;
	out->sending += sends;
	out->older += vhost == NULL;
}

#define HOLDS_SHARD "EXISTS (SELECT 1 FROM outbox_lease l WHERE l.owner = r.owner AND l.expires_at > NOW(6))"

relmq_code relmq__vhost_other_relays(relmq__db *db, const char *vhost, relmq__other_relays *out, relmq_error *err)
{
	MYSQL_RES *rows = NULL;
	*out = (relmq__other_relays){ 0 };
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT report, " HOLDS_SHARD " FROM outbox_relay r WHERE r.expires_at > NOW(6) OR " HOLDS_SHARD
	    " ORDER BY r.owner");

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		json_t *report = row[0] != NULL ? json_loads(row[0], JSON_ALLOW_NUL, NULL) : NULL;
		count_relay(out, vhost, report, relmq__field_number(row[1]) != 0);
		json_decref(report);
	}

	mysql_free_result(rows);
	return unless_denied(db, code);
}

/* A clean stop releases the shards, and dates them. After a crash they keep their owner, whose last report has the
 * time. */
static relmq_code read_end_of_relays(relmq__db *db, int64_t *ended_us, relmq_error *err)
{
	return relmq__db_number(db, 0, ended_us, err,
	    "SELECT MAX(COALESCE(CAST(JSON_EXTRACT(IF(JSON_VALID(r.report), r.report, NULL), '$.at_us') AS SIGNED), %s))"
	    " FROM outbox_lease l LEFT JOIN outbox_relay r USING (owner)",
	    RELMQ__EPOCH_US("l.expires_at"));
}

relmq_code relmq__vhost_overlap(
    relmq__db *db, const relmq__settings *s, const relmq__vhost *v, int64_t *overlap_us, relmq_error *err)
{
	int64_t ended_us = 0;
	relmq_code code = read_end_of_relays(db, &ended_us, err);

	/* After a move, the queues of the former virtual host have been beside the outbox's only since that move. */
	int64_t since_us = v->record.moved_us;
	if (code == RELMQ_OK && strcmp(v->record.former, s->rabbitmq.vhost) != 0)
		code = relmq__db_number(db, 0, &since_us, err, "SELECT %s FROM relmq_layout WHERE vhost = %s:bytes",
		    RELMQ__EPOCH_US("COALESCE(MIN(changed_at), NOW(6))"), s->rabbitmq.vhost);

	*overlap_us = code == RELMQ_OK ? ended_us - since_us : 0;
	return unless_denied(db, code);
}

const char *relmq__vhost_of_process(const relmq__reports *reports, const char *relay)
{
	for (size_t i = 0; i < reports->process_count; i++) {
		const relmq__report *c = &reports->processes[i].report;
		char process[sizeof(c->host) + 32];
		(void) snprintf(process, sizeof(process), "%s:%lld:", c->host, (long long) c->pid);
		if (reports->processes[i].live && strncmp(relay, process, strlen(process)) == 0 &&
		    c->wants.vhost[0] != '\0')
			return c->wants.vhost;
	}
	return NULL;
}

typedef struct senders { /* the relays that hold shards */
	char vhost[RELMQ__VHOST_SIZE];
	bool disagree, has_unknown, has_broker;
} senders;

/* A relay that reports its virtual host counts only once it has reached it, because the name may be misspelt. */
static void add_sender(senders *all, const json_t *report, const char *of_process)
{
	const char *vhost = json_string_value(json_object_get(report, "vhost"));
	bool has_broker = json_integer_value(json_object_get(json_object_get(report, "stats"), "broker_up")) == 1;
	if (report == NULL || json_object_get(report, "without_broker") != NULL || (vhost != NULL && !has_broker))
		return;

	vhost = vhost != NULL ? vhost : of_process;
	all->has_unknown = all->has_unknown || vhost == NULL;
	if (vhost == NULL)
		return;

	all->disagree = all->disagree || (all->vhost[0] != '\0' && strcmp(all->vhost, vhost) != 0);
	all->has_broker = all->has_broker || has_broker;
	copy_name(all->vhost, vhost);
}

/* Replaces the presumed name, if all sending relays are known to have one virtual host. */
static relmq_code ask_relays(relmq__db *db, const relmq__reports *reports, relmq__vhost *v, relmq_error *err)
{
	MYSQL_RES *rows = NULL;
	senders all = { 0 };
	relmq_code code = relmq__db_askf(db, &rows, err, "SELECT report, owner FROM outbox_relay r WHERE " HOLDS_SHARD);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		json_t *report = row[0] != NULL ? json_loads(row[0], JSON_ALLOW_NUL, NULL) : NULL;
		add_sender(&all, report, relmq__vhost_of_process(reports, row[1]));
		json_decref(report);
	}
	mysql_free_result(rows);

	v->has_unknown_relay = all.has_unknown;
	v->is_presumed = all.vhost[0] == '\0' || all.disagree || all.has_unknown;
	v->is_seen = !v->is_presumed && all.has_broker;
	if (!v->is_presumed)
		copy_name(v->name, all.vhost);
	return unless_denied(db, code);
}

/* --- a configuration ------------------------------------------------------------------------- */

/* A resize rewrites changed_at. So if another virtual host has a resized queue, the oldest one is not known. */
static relmq_code presume(relmq__db *db, relmq__vhost *v, relmq_error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT vhost FROM (SELECT vhost FROM relmq_layout WHERE vhost IS NOT NULL"
	    " ORDER BY changed_at, queue LIMIT 1) oldest WHERE NOT EXISTS (SELECT 1 FROM relmq_layout l"
	    " WHERE %d AND l.vhost <> oldest.vhost AND (l.epoch > 0 OR l.wanted <> l.partitions))",
	    v->record.has_run || !v->record.is_readable);

	MYSQL_ROW row = rows != NULL ? mysql_fetch_row(rows) : NULL;
	copy_name(v->name, row != NULL ? row[0] : "");
	mysql_free_result(rows);
	return unless_denied(db, code);
}

static bool is_in(const relmq__queue_rows *rows, const char *queue, const char *vhost)
{
	const relmq__queue_row *row = relmq__queue_rows_find(rows, queue);
	return row != NULL && strcmp(row->vhost, vhost) == 0;
}

static bool has_queue_in(const relmq__queue_rows *rows, const char *vhost)
{
	for (size_t i = 0; i < rows->count; i++)
		if (strcmp(rows->all[i].vhost, vhost) == 0)
			return true;
	return false;
}

/* The file's consumed queues decide. For a file without any, its declared queues do, and the queues that others consume
 * in its virtual host. */
static void judge(
    relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, const relmq__reports *reports)
{
	const char *own = s->rabbitmq.vhost;
	bool consumes = s->consumer.queue_count > 0;
	/* Until a queue has followed the outbox, no row shows that a move is rolled back. */
	bool is_edited = strcmp(v->record.former, own) == 0 && !has_queue_in(rows, v->name);

	v->fit = RELMQ__VHOST_FITS;
	v->has_consumer = false;
	if (v->name[0] == '\0' || strcmp(v->name, own) == 0)
		return;

	for (size_t i = 0; i < s->dlx.queue_count; i++) {
		const char *queue = s->dlx.queues[i].queue;
		if (!consumes || relmq__settings_consumed(s, queue) != NULL)
			is_edited = is_edited || is_in(rows, queue, v->name);
	}

	for (size_t i = 0; i < reports->process_count; i++) {
		const relmq__process_report *p = &reports->processes[i];
		v->has_consumer = v->has_consumer || (p->live && strcmp(p->report.wants.vhost, v->name) == 0);
		if (p->live && !consumes && strcmp(p->report.wants.vhost, own) == 0)
			is_edited = is_edited || is_in(rows, p->queue, v->name);
	}

	bool is_second = !rows->unreadable && (consumes || has_queue_in(rows, own));
	if (is_edited)
		v->fit = RELMQ__VHOST_EDITED;
	else if (is_second)
		v->fit = RELMQ__VHOST_SECOND;
	else
		v->fit = RELMQ__VHOST_UNCLEAR;
}

/* The presumed virtual host is the former one if the file's queues are recorded there. If they are consumed there while
 * the relays send elsewhere, they are only namesakes. */
static relmq_code find_unrecorded(relmq__db *db, const relmq__settings *s, const relmq__queue_rows *rows,
    const relmq__reports *reports, relmq__vhost *v, relmq_error *err)
{
	relmq_code code = presume(db, v, err);
	if (code != RELMQ_OK)
		return code;

	judge(v, s, rows, reports);
	memcpy(v->leaves, v->name, sizeof(v->leaves));
	code = ask_relays(db, reports, v, err);

	/* If a second file's relay takes the outbox, status must be able to name the queues that are left behind. */
	bool may_be_taken =
	    v->fit == RELMQ__VHOST_SECOND && v->is_presumed && v->record.has_run && s->defaults < RELMQ__DEFAULTS_0_6;
	bool is_moved = v->fit == RELMQ__VHOST_EDITED && (v->is_presumed || !v->has_consumer);
	if (!is_moved && !may_be_taken)
		v->leaves[0] = '\0';
	return code;
}

static relmq_code find_fit(relmq__db *db, const relmq__settings *s, relmq__vhost *v, relmq_error *err)
{
	relmq__queue_rows rows;
	relmq__reports reports = { 0 };
	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	if (code == RELMQ_OK)
		code = unless_denied(db, relmq__reports_read(db, &reports, err));

	if (code == RELMQ_OK && v->record.name[0] == '\0')
		code = find_unrecorded(db, s, &rows, &reports, v, err);
	else
		memcpy(v->leaves, v->name, sizeof(v->leaves));
	if (code == RELMQ_OK)
		judge(v, s, &rows, &reports);

	relmq__reports_free(&reports);
	relmq__queue_rows_free(&rows);
	return code;
}

relmq_code relmq__vhost_compare(relmq__db *db, const relmq__settings *s, relmq__vhost *out, relmq_error *err)
{
	relmq__broker_row choice;
	*out = (relmq__vhost){ .without_broker = s->broker == RELMQ__BROKER_NONE };
	if (out->without_broker)
		return RELMQ_OK;

	relmq_code code = relmq__vhost_read(db, &out->record, err);
	memcpy(out->name, out->record.name, sizeof(out->name));
	if (code != RELMQ_OK || strcmp(out->name, s->rabbitmq.vhost) == 0)
		return code;

	code = relmq__broker_row_read(db, &choice, err);
	out->without_broker = choice.broker == RELMQ__BROKER_NONE;
	if (out->without_broker)
		out->name[0] = '\0';
	return code == RELMQ_OK && !out->without_broker ? find_fit(db, s, out, err) : code;
}

/* --- refusals -------------------------------------------------------------------------------- */

/* A presumption refuses only a file that consumes other queues. Any other may be the outbox's own: it only sends, or
 * it has moved with 0.5.0 or earlier, which left the old virtual host in the queues' rows. */
relmq_code relmq__vhost_check_relay(const relmq__vhost *v, const relmq__settings *s, relmq_error *err)
{
	if (v->fit == RELMQ__VHOST_FITS || s->defaults < RELMQ__DEFAULTS_0_6 ||
	    (v->is_presumed && (v->fit == RELMQ__VHOST_EDITED || s->consumer.queue_count == 0)))
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "the outbox sends to another virtual host, %s: run only relmq-consumer, " RELMQ__VHOST_REMEDY, v->name);
}

/* A file of another virtual host is either a further consumer's, or a move that lacks --move-outbox. It is taken for
 * the former if its virtual host has recorded queues, or while the installation is new. */
relmq_code relmq__vhost_check_sending(
    relmq__db *db, const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq_error *err)
{
	relmq_error ignored = RELMQ_ERROR_INIT;
	bool admits_relay = relmq__vhost_check_relay(v, s, &ignored) == RELMQ_OK;
	if (admits_relay || !v->record.has_run || has_queue_in(rows, s->rabbitmq.vhost))
		return RELMQ_OK;

	relmq__other_relays others;
	relmq_code code = relmq__vhost_other_relays(db, s->rabbitmq.vhost, &others, err);
	if (code != RELMQ_OK || others.live > 0)
		return code;

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "nothing could be sent: the outbox has the virtual host %s, where no relay runs; to move it, add"
	    " --move-outbox; if this file only consumes, start that relay first",
	    v->name);
}

/* An outbox that is named with its database may be a second one. */
static bool replies(const relmq__statement *statements, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const char *sql = statements[i].sql;
		if (strstr(sql, ":reply_to") != NULL &&
		    (strcasestr(sql, "INTO message_outbox") != NULL ||
		        strcasestr(sql, "INTO `message_outbox`") != NULL))
			return true;
	}
	return false;
}

static bool answers(const relmq__settings *s, const relmq__consumer_queue *q)
{
	bool has_reply = replies(q->handler.statements, q->handler.statement_count);
	for (size_t i = 0; i < q->handler.when_count; i++)
		has_reply = has_reply || replies(q->handler.when[i].statements, q->handler.when[i].statement_count);
	return q->undoes[0] != '\0' || relmq__settings_saga(s, q->queue) != NULL ||
	    (has_reply && s->defaults >= RELMQ__DEFAULTS_0_6);
}

/* Three kinds of file pass: one whose relay may move the outbox by itself, one that may have worked before anything was
 * recorded, and one that empties its queues after a move. Their consumers hold each command that they cannot answer. */
relmq_code relmq__vhost_check_answers(
    const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq_error *err)
{
	bool may_move = !v->record.is_pinned && s->defaults < RELMQ__DEFAULTS_0_6;
	if (v->fit == RELMQ__VHOST_FITS || may_move)
		return RELMQ_OK;
	if (v->is_presumed && has_queue_in(rows, s->rabbitmq.vhost))
		return RELMQ_OK;

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *q = &s->consumer.queues[i];
		bool empties =
		    strcmp(v->record.former, s->rabbitmq.vhost) == 0 && relmq__queue_rows_find(rows, q->queue) != NULL;
		if (answers(s, q) && !empties && !(v->is_presumed && is_in(rows, q->queue, v->name)))
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "queue %s must answer, but the outbox has the virtual host %s: " RELMQ__VHOST_REMEDY,
			    q->queue, v->name);
	}
	return RELMQ_OK;
}
