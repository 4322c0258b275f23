/* records/homes/home.c - compares and records a queue's home, in its row of relmq_layout and in two exchanges. */
#include "records/homes/home.h"

#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "db/list.h"
#include "db/times.h"
#include "mq/topology.h"
#include "records/queues/queue_write.h"
#include "records/reports/report_read.h"

enum {
	ADDITION = 18,
	LEAVE_MS = 15000, /* a consumer that has lost its database leaves its queues within this time */
	QUIET_MS = 60000, /* longer than a restart of the consumers of the database that was copied */
	TRIES = 3
};
enum { NAME, PLACE, HERE, REPORTED_US, HAS_CONSUMER, INDEX, USED_BEFORE };

static const char of_name[] = ".relmq-home", of_place[] = ".relmq-home.place";

/* --- the database ---------------------------------------------------------------------------- */

static void copy_place(char to[RELMQ__PLACE_SIZE], const char *text)
{
	(void) snprintf(to, RELMQ__PLACE_SIZE, "%s", text != NULL ? text : "");
}

/* Two servers can have one host name, as pods in two namespaces do. So the digest in a place also covers the server's
 * port, data directory and unique id. */
void relmq__place_add_sql(relmq__buf *sql, const relmq__db *db, const char *vhost)
{
	relmq__buf_addf(sql,
	    "CONCAT(LEFT(DATABASE(), 40), '@', LEFT(@@hostname, 40), '.',"
	    " LEFT(SHA2(CONCAT_WS(' ', %s, DATABASE(), @@hostname, @@port, @@datadir, %s), 256), 8))",
	    vhost,
	    db->is_mariadb
	        ? "(SELECT variable_value FROM information_schema.global_variables WHERE variable_name = 'SERVER_UID')"
	        : "@@server_uuid");
}

static void add_columns(relmq__buf *sql, const relmq__db *db)
{
	relmq__buf_adds(sql, "SELECT l.home, l.home_place, ");
	relmq__place_add_sql(sql, db, "q.vhost");
	relmq__buf_adds(sql, ", " RELMQ__EPOCH_US("c.last_at") ", c.is_live, j.i");
}

static void add_used_before(relmq__buf *sql)
{
	relmq__buf_adds(sql, ", l.home_place IS NULL AND (");
	relmq__buf_addf(sql,
	    "l.vhost = q.vhost AND l.changed_at < (SELECT applied_at FROM relmq_schema_addition WHERE version = %d)"
	    " OR NOT EXISTS (SELECT 1 FROM relmq_broker WHERE broker = 'none') AND ",
	    ADDITION);
	relmq__buf_adds(sql, "(SELECT 1 FROM message_inbox WHERE consumer = UNHEX(j.inbox) LIMIT 1) IS NOT NULL)");
}

static void add_tables(relmq__buf *sql, relmq__home *const *homes, size_t count, const relmq__settings *s)
{
	relmq__sql_addf(sql, " FROM (SELECT %s:bytes AS vhost) q", s->rabbitmq.vhost);

	relmq__list_begin(sql, " JOIN");
	for (size_t i = 0; i < count; i++) {
		const relmq__consumer_queue *entry = relmq__settings_consumed(s, homes[i]->queue);
		const char *inbox = entry != NULL ? entry->name : homes[i]->queue;
		relmq__list_row(sql);
		relmq__list_number(sql, i);
		relmq__list_bytes(sql, homes[i]->queue, strlen(homes[i]->queue));
		relmq__list_bytes(sql, inbox, strlen(inbox));
	}

	relmq__list_end(sql, "i INT, name VARCHAR(510), inbox VARCHAR(510)",
	    " LEFT JOIN relmq_layout l ON l.queue = UNHEX(j.name) LEFT JOIN (SELECT queue, MAX(reported_at) AS last_at,"
	    " MAX(" RELMQ__REPORT_LIVE ") AS is_live FROM relmq_consumer WHERE queue IN (");
	for (size_t i = 0; i < count; i++)
		relmq__sql_addf(sql, "%s%s:bytes", i > 0 ? "," : "", homes[i]->queue);
	relmq__buf_adds(sql,
	    ") AND JSON_CONTAINS(IF(JSON_VALID(report), report, '{}'), '{\"subscribed\": true}') GROUP BY queue) c"
	    " ON c.queue = UNHEX(j.name)");
}

relmq_code relmq__homes_read(
    relmq__home *const *homes, size_t count, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	if (count == 0)
		return RELMQ_OK;
	MYSQL_RES *rows = NULL;
	relmq__buf sql = { 0 };
	add_columns(&sql, db);
	add_used_before(&sql);
	add_tables(&sql, homes, count, s);

	relmq_code code = relmq__db_ask(db, &sql, &rows, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__home *h = homes[(size_t) relmq__field_number(row[INDEX]) % count];
		copy_place(h->name, row[NAME]);
		copy_place(h->place, row[PLACE]);
		copy_place(h->here, row[HERE]);
		h->renamed = h->place[0] != '\0' && strncmp(h->place, h->here, strcspn(h->here, "@") + 1) != 0;
		h->used_before = relmq__field_number(row[USED_BEFORE]) != 0;
		h->reported_us = relmq__field_number(row[REPORTED_US]);
		h->has_consumer = relmq__field_number(row[HAS_CONSUMER]) != 0;
	}

	mysql_free_result(rows);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__home_read(relmq__home *h, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	return relmq__homes_read(&h, 1, db, s, err);
}

/* --- the broker ------------------------------------------------------------------------------ */

static const char *exchange_of(char out[RELMQ__QUEUE_NAME_SIZE], const char *queue, const char *suffix)
{
	(void) snprintf(out, RELMQ__QUEUE_NAME_SIZE, "%.200s%s", queue, suffix);
	return out;
}

/* Creates the queue's exchange with this `suffix` and `value`, unless it exists. `*same`: the exchange holds `value`
 * now; if not, h->other gets the exchange's value, as far as the broker tells. */
static relmq_code offer(
    relmq__home *h, relmq__conn *c, const char *suffix, const char *value, bool *same, relmq__error *err)
{
	char exchange[RELMQ__QUEUE_NAME_SIZE], text[RELMQ__QUEUE_NAME_SIZE + RELMQ__PLACE_SIZE], held[RELMQ__HELD_SIZE];
	(void) snprintf(text, sizeof(text), "%.200s%s=%s", h->queue, of_name, value);

	relmq_code code = relmq__exchange_hold(c, exchange_of(exchange, h->queue, suffix), text, held, err);
	*same = code == RELMQ_OK;
	if (*same || err->native != AMQP_PRECONDITION_FAILED)
		return code;

	const char *sign = strchr(held, '=');
	copy_place(h->other, sign != NULL && sign[1] != '\0' ? sign + 1 : "(name cut off)");
	return RELMQ_OK;
}

/* Compares the value of the queue's exchange with `value`, and then with `second`, which may be empty. Creates nothing.
 * `*held` is the one that matches, "" if neither does, or NULL if the exchange is missing. */
static relmq_code compare(relmq__home *h, relmq__conn *c, const char *suffix, const char *value, const char *second,
    const char **held, relmq__error *err)
{
	char exchange[RELMQ__QUEUE_NAME_SIZE];
	bool same = false;
	*held = NULL;

	if (relmq__exchange_inspect(c, exchange_of(exchange, h->queue, suffix), err) != RELMQ_OK)
		return err->native == AMQP_NOT_FOUND ? RELMQ_OK : err->code;

	*held = value;
	relmq_code code = offer(h, c, suffix, value, &same, err);
	if (code == RELMQ_OK && !same && second[0] != '\0') {
		*held = second;
		code = offer(h, c, suffix, second, &same, err);
	}

	if (same)
		h->other[0] = '\0';
	else
		*held = "";
	return code;
}

static relmq_code replace(relmq__home *h, relmq__conn *c, const char *suffix, const char *value, relmq__error *err)
{
	char exchange[RELMQ__QUEUE_NAME_SIZE];
	bool same = false;
	relmq_code code = offer(h, c, suffix, value, &same, err);

	for (int i = 0; code == RELMQ_OK && !same && i < TRIES; i++) {
		code = relmq__exchange_delete(c, exchange_of(exchange, h->queue, suffix), err);
		if (code == RELMQ_OK)
			code = offer(h, c, suffix, value, &same, err);
	}
	return code == RELMQ_OK && !same ? err->code : code;
}

relmq_code relmq__home_forget(relmq__conn *c, const char *queue, relmq__error *err)
{
	char exchange[RELMQ__QUEUE_NAME_SIZE];
	relmq_code code = relmq__exchange_delete(c, exchange_of(exchange, queue, of_place), err);
	return code == RELMQ_OK ? relmq__exchange_delete(c, exchange_of(exchange, queue, of_name), err) : code;
}

/* --- the rules ------------------------------------------------------------------------------- */

/* If the broker holds this database's place, the database is the queue's home even if the recorded names differ: the
 * database was made anew at that place, or loaded from a backup. */
relmq_code relmq__home_ask(relmq__home *h, relmq__conn *c, relmq__error *err)
{
	const char *name = NULL, *place = NULL;
	h->state = RELMQ__HOME_FREE;
	h->other[0] = '\0';

	relmq_code code =
	    compare(h, c, of_name, h->name[0] != '\0' ? h->name : h->here, RELMQ__HOME_SHARED, &name, err);
	if (code != RELMQ_OK || name == NULL)
		return code;

	if (strcmp(name, RELMQ__HOME_SHARED) == 0) {
		copy_place(h->name, RELMQ__HOME_SHARED);
		h->state = RELMQ__HOME_HERE;
	} else if (name[0] == '\0' && h->used_before) {
		h->state = RELMQ__HOME_BESIDE;
	} else if (compare(h, c, of_place, h->place[0] != '\0' ? h->place : h->here, h->here, &place, err) !=
	    RELMQ_OK) {
		return err->code;
	} else if (place != NULL && strcmp(place, h->here) == 0) {
		h->state = RELMQ__HOME_HERE;
	} else if (name[0] == '\0') {
		h->state = RELMQ__HOME_OTHER;
	} else {
		h->state = h->place[0] == '\0' || strcmp(h->place, h->here) == 0 ? RELMQ__HOME_HERE : RELMQ__HOME_MOVED;
	}
	return RELMQ_OK;
}

/* Tells a database that has moved from a copy. After a failover or a move, the queue's consumers soon report to this
 * database, or leave the queue. If this database is a copy, the original's consumers do neither. A renamed database
 * whose queue has consumers is a copy at once, because replication keeps a database's name. */
static relmq__home_state watch_consumers(relmq__home *h, uint32_t consumers, bool was_copy)
{
	int64_t now_ms = relmq__now_ms();
	if (h->watch.first_ms != 0 && h->has_consumer && h->reported_us > h->watch.reported_us)
		return RELMQ__HOME_HERE;

	if (consumers == 0) {
		RELMQ_FAIL_POINT("home.deserted");
		return was_copy && (h->renamed || now_ms - h->watch.last_ms < QUIET_MS) ? RELMQ__HOME_COPY
		                                                                        : RELMQ__HOME_HERE;
	}

	if (h->watch.first_ms == 0) {
		h->watch.first_ms = now_ms;
		h->watch.reported_us = h->reported_us;
	}
	h->watch.last_ms = now_ms;

	bool stays = now_ms - h->watch.first_ms >= RELMQ_FAIL_NUMBER("home.leave_ms", LEAVE_MS) && !h->has_consumer;
	return h->renamed || stays ? RELMQ__HOME_COPY : RELMQ__HOME_MOVED;
}

/* The consumers of a foreign queue are not counted: they may belong to the program that has declared the queue. */
relmq_code relmq__home_look(relmq__home *h, relmq__db *db, relmq__conn *c, const relmq__settings *s, relmq__error *err)
{
	const relmq__dlx_queue *ladder = relmq__settings_dlx(s, h->queue);
	relmq__queue_info info = { 0 };
	const relmq__home_state was = h->state;

	relmq_code code = relmq__home_read(h, db, s, err);
	if (code == RELMQ_OK)
		code = relmq__home_ask(h, c, err);

	bool moved = code == RELMQ_OK && h->state == RELMQ__HOME_MOVED;
	if (moved && (ladder == NULL || ladder->work_queue != RELMQ__QUEUE_FOREIGN)) {
		relmq_code inspected = relmq__queue_inspect(c, h->queue, &info, err);
		if (inspected != RELMQ_OK && !relmq__queue_is_away(err))
			code = err->code;
	}

	if (code != RELMQ_OK)
		h->state = was;
	else if (moved)
		h->state = watch_consumers(h, info.consumers, was == RELMQ__HOME_COPY);
	return code;
}

bool relmq__home_refuses(const relmq__home *h, relmq__error *why)
{
	if (h->state == RELMQ__HOME_MOVED)
		(void) relmq__fail(why, RELMQ_ECONFIG, 0,
		    "queue %s was last used from %s, and waits until its consumers report to this database or leave",
		    h->queue, h->place);
	else if (h->state == RELMQ__HOME_COPY || h->state == RELMQ__HOME_OTHER)
		(void) relmq__fail(why, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "queue %s is consumed by another database, %s: check rabbitmq.vhost, or to move it here, run"
		    " `relmq setup --take-queues`",
		    h->queue, h->other[0] != '\0' ? h->other : h->place);
	else
		return false;
	return true;
}

bool relmq__home_is_denied(const relmq__db *db, const relmq__error *err)
{
	return err->code == RELMQ_EDB ? db->class == RELMQ__DB_PERMANENT
	                              : err->native == AMQP_ACCESS_REFUSED || err->native == AMQP_RESOURCE_ERROR;
}

/* --- recording ------------------------------------------------------------------------------- */

/* Records the home's name in the queue's row, and then on the broker. In the other order, a failover in between would
 * leave the broker with a name that the database does not know. */
static relmq_code record_name(
    relmq__home *h, relmq__db *db, relmq__conn *c, const relmq__settings *s, relmq__home_wish wish, relmq__error *err)
{
	bool same = false;
	bool shared =
	    wish == RELMQ__HOME_SHARE || (wish == RELMQ__HOME_KEEP && strcmp(h->name, RELMQ__HOME_SHARED) == 0);

	relmq_code code = h->here[0] == '\0' ? relmq__home_read(h, db, s, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		code = relmq__queue_name_home(
		    db, h->queue, shared ? RELMQ__HOME_SHARED : h->here, shared || wish == RELMQ__HOME_TAKE, err);
	if (code == RELMQ_OK)
		code = relmq__home_read(h, db, s, err);
	if (code != RELMQ_OK || h->name[0] == '\0')
		return code;

	if (wish != RELMQ__HOME_KEEP || h->state == RELMQ__HOME_HERE)
		return replace(h, c, of_name, h->name, err);

	code = offer(h, c, of_name, h->name, &same, err);
	if (code == RELMQ_OK && !same)
		h->state = h->used_before ? RELMQ__HOME_BESIDE : RELMQ__HOME_OTHER;
	if (code != RELMQ_OK && err->native == AMQP_ACCESS_REFUSED) /* so `relmq status` seeks no exchange */
		(void) relmq__queue_name_home(db, h->queue, NULL, false, NULL);
	return relmq__home_refuses(h, err) ? RELMQ_ECONFIG : code;
}

/* Records this database's place in the queue's row and on the broker. Processes on two nodes of a cluster may record
 * different places at once, so each reads the row again, and gives the broker the place that the row has then. */
static relmq_code record_place(
    relmq__home *h, relmq__db *db, relmq__conn *c, const relmq__settings *s, relmq__error *err)
{
	char given[RELMQ__PLACE_SIZE] = "";
	relmq_code code = relmq__queue_place_home(db, h->queue, h->here, err);
	copy_place(h->place, h->here);
	for (int i = 0; code == RELMQ_OK && strcmp(given, h->place) != 0 && i < TRIES; i++) {
		copy_place(given, h->place);
		code = replace(h, c, of_place, given, err);
		if (code == RELMQ_OK)
			code = relmq__home_read(h, db, s, err);
	}
	return code;
}

/* A second database on the queue (RELMQ__HOME_BESIDE) writes its place only to the broker, so that `relmq status` in
 * the home database can name the second one. */
relmq_code relmq__home_record(
    relmq__home *h, relmq__db *db, relmq__conn *c, const relmq__settings *s, relmq__home_wish wish, relmq__error *err)
{
	relmq_code code = record_name(h, db, c, s, wish, err);
	if (code != RELMQ_OK || h->name[0] == '\0')
		return code;
	if (wish == RELMQ__HOME_KEEP && h->state == RELMQ__HOME_BESIDE)
		return replace(h, c, of_place, h->here, err);
	return record_place(h, db, c, s, err);
}
