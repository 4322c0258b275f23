/* records/homes/vhost.c - reads and writes the outbox's virtual host, and compares a configuration with it. */
#include "records/homes/vhost.h"

#include <jansson.h>
#include <string.h>

#include "base/error.h"
#include "db/times.h"
#include "records/homes/broker_row.h"

static void copy_name(char to[RELMQ__VHOST_SIZE], const char *name)
{
	(void) snprintf(to, RELMQ__VHOST_SIZE, "%s", name != NULL ? name : "");
}

/* --- the record ------------------------------------------------------------------------------ */

relmq_code relmq__vhost_read(relmq__db *db, relmq__vhost_record *out, relmq__error *err)
{
	enum { NAME, FORMER, PINNED, EPOCH, MOVED_US };
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT vhost, former_vhost, vhost_pinned, epoch, %s FROM outbox_lease WHERE shard = 0",
	    RELMQ__EPOCH_US("moved_at"));

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	*out = (relmq__vhost_record){ .has_row = row != NULL };
	if (row != NULL) {
		copy_name(out->name, row[NAME]);
		copy_name(out->former, row[FORMER]);
		out->is_pinned = relmq__field_number(row[PINNED]) != 0;
		out->moved_us = relmq__field_number(row[MOVED_US]);
		out->has_run = relmq__field_number(row[EPOCH]) != 0;
	}

	mysql_free_result(rows);
	return code;
}

/* Unless the record is pinned, a relay of 0.7.0 with older defaults may move the outbox by itself. */
relmq_code relmq__vhost_write(relmq__db *db, const relmq__vhost *v, const char *vhost, relmq__error *err)
{
	bool leaves = v->name[0] != '\0' && strcmp(v->name, vhost) != 0;
	return relmq__db_runf(db, NULL, err,
	    "UPDATE outbox_lease SET vhost = %s:bytes, former_vhost = NULLIF(%s:bytes, ''), vhost_pinned = 1%s"
	    " WHERE COALESCE(vhost, '') = %s:bytes",
	    vhost, leaves ? v->name : v->record.former, leaves ? ", moved_at = NOW(6), moved_epoch = epoch" : "",
	    v->record.name);
}

/* The epochs begin at the time in milliseconds, above all earlier ones. So no relay settles a row that it has read
 * under a lease from before. */
relmq_code relmq__vhost_refill_leases(relmq__db *db, const relmq__vhost_record *record, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_addf(&sql, "INSERT IGNORE INTO outbox_lease (shard, epoch%s) VALUES",
	    record->has_row ? ", vhost, former_vhost, vhost_pinned, moved_at, moved_epoch" : "");

	for (unsigned i = 0; i < RELMQ__SHARDS; i++) {
		relmq__buf_addf(&sql, "%s (%u, " RELMQ__EPOCH_MS("NOW(6)"), i > 0 ? "," : "", i);
		if (record->has_row)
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

relmq_code relmq__vhost_reset(relmq__db *db, const char *vhost, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE outbox_lease SET vhost = NULLIF(%s:bytes, ''), former_vhost = NULL, vhost_pinned = NULL", vhost);
}

relmq_code relmq__vhost_forget_former(relmq__db *db, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE outbox_lease SET former_vhost = NULL WHERE former_vhost IS NOT NULL"
	    " AND NOT EXISTS (SELECT 1 FROM relmq_layout l WHERE l.vhost = former_vhost)"
	    " AND NOT EXISTS (SELECT 1 FROM relmq_loss WHERE acknowledged_at IS NULL)");
}

relmq_code relmq__vhost_end_move(relmq__db *db, const char *former, uint64_t *ended, relmq__error *err)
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
	if (json_object_get(report, "without_broker") != NULL || vhost == NULL || strcmp(vhost, own) == 0)
		return;
	out->live++;
	out->sending += sends;
}

#define HOLDS_SHARD "EXISTS (SELECT 1 FROM outbox_lease l WHERE l.owner = r.owner AND l.expires_at > NOW(6))"

relmq_code relmq__vhost_other_relays(relmq__db *db, const char *vhost, relmq__other_relays *out, relmq__error *err)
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
	return code;
}

/* --- a configuration ------------------------------------------------------------------------- */

/* Without a record, the outbox's virtual host is that of the queues' rows, if they all have the same. */
static relmq_code presume(relmq__db *db, relmq__vhost *v, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code =
	    relmq__db_askf(db, &rows, err, "SELECT DISTINCT vhost FROM relmq_layout WHERE vhost IS NOT NULL LIMIT 2");
	if (code != RELMQ_OK)
		return code;

	v->is_unclear = mysql_num_rows(rows) > 1;
	if (mysql_num_rows(rows) == 1)
		copy_name(v->name, mysql_fetch_row(rows)[0]);
	mysql_free_result(rows);
	return RELMQ_OK;
}

relmq_code relmq__vhost_compare(relmq__db *db, const relmq__settings *s, relmq__vhost *out, relmq__error *err)
{
	relmq__broker_row choice;
	*out = (relmq__vhost){ .without_broker = s->broker == RELMQ__BROKER_NONE, .fits = true };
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
	else if (code == RELMQ_OK && out->name[0] == '\0')
		code = presume(db, out, err);

	out->fits = !out->is_unclear && (out->name[0] == '\0' || strcmp(out->name, s->rabbitmq.vhost) == 0);
	return code;
}

/* --- refusals -------------------------------------------------------------------------------- */

relmq_code relmq__vhost_check_relay(const relmq__vhost *v, relmq__error *err)
{
	if (v->fits)
		return RELMQ_OK;
	if (v->is_unclear)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "the database has queues in several virtual hosts, and no record of the outbox's: run"
		    " relmq setup --move-outbox with the relay's file");
	if (v->record.name[0] == '\0')
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "the outbox has no record of its virtual host, and the database's queues are in %s: if the outbox"
		    " belongs to this file's, run relmq setup --move-outbox with this file",
		    v->name);
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "the outbox sends to another virtual host, %s: run only relmq-consumer, " RELMQ__VHOST_REMEDY, v->name);
}

static bool has_queue_in(const relmq__queue_rows *rows, const char *vhost)
{
	for (size_t i = 0; i < rows->count; i++)
		if (strcmp(rows->all[i].vhost, vhost) == 0)
			return true;
	return false;
}

/* A file of another virtual host is either a further consumer's, or a move that lacks --move-outbox. It is taken for
 * the former if its virtual host has recorded queues, or while the installation is new. */
relmq_code relmq__vhost_check_sending(
    relmq__db *db, const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq__error *err)
{
	if (v->is_unclear)
		return relmq__vhost_check_relay(v, err);
	if (v->fits || !v->record.has_run || has_queue_in(rows, s->rabbitmq.vhost))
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
	return q->undoes[0] != '\0' || relmq__settings_saga(s, q->queue) != NULL || has_reply;
}

/* A file that empties its queues after a move passes. Its consumers hold each command that they cannot answer. */
relmq_code relmq__vhost_check_answers(
    const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq__error *err)
{
	if (v->fits || v->is_unclear)
		return RELMQ_OK;

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *q = &s->consumer.queues[i];
		bool empties =
		    strcmp(v->record.former, s->rabbitmq.vhost) == 0 && relmq__queue_rows_find(rows, q->queue) != NULL;
		if (answers(s, q) && !empties)
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "queue %s must answer, but the outbox has the virtual host %s: " RELMQ__VHOST_REMEDY,
			    q->queue, v->name);
	}
	return RELMQ_OK;
}
