/* records/homes/broker_row.c - the statements on relmq_broker. */
#include "records/homes/broker_row.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "records/reports/report.h"

/* Has a relay ever run here? Relays of 0.3.0 and earlier write no row in relmq_broker, but raise a lease's epoch.
 * The far higher epochs of relmq__vhost_refill_leases() say nothing about the broker. */
#define HAS_RUN "EXISTS (SELECT 1 FROM outbox_lease WHERE epoch BETWEEN 1 AND 1000000000000)"

static const char *name_of(int broker)
{
	return broker == RELMQ__BROKER_NONE ? "none" : "rabbitmq";
}

/* `sql` gives 1 for "none", 0 for RabbitMQ, and NULL or no row if there is no choice. */
static relmq_code ask(relmq__db *db, const char *sql, relmq__broker_row *out, relmq__error *err)
{
	int64_t is_none = -1;
	relmq_code code = relmq__db_number(db, -1, &is_none, err, "%s", sql);
	*out = (relmq__broker_row){ .unreadable = code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT };
	if (code != RELMQ_OK)
		return code;

	out->chosen = is_none >= 0;
	out->broker = is_none == 1 ? RELMQ__BROKER_NONE : RELMQ__BROKER_RABBITMQ;
	return RELMQ_OK;
}

relmq_code relmq__broker_row_read(relmq__db *db, relmq__broker_row *out, relmq__error *err)
{
	return ask(db,
	    "SELECT COALESCE((SELECT broker = 'none' FROM relmq_broker WHERE id = 1), IF(" HAS_RUN ", 0, NULL))", out,
	    err);
}

relmq_code relmq__broker_row_read_alone(relmq__db *db, relmq__broker_row *out, relmq__error *err)
{
	return ask(db, "SELECT broker = 'none' FROM relmq_broker WHERE id = 1", out, err);
}

relmq_code relmq__broker_row_offer(relmq__db *db, int broker, relmq__broker_row *out, relmq__error *err)
{
	relmq_code code = ask(db, RELMQ__BROKER_ROW_SHARED, out, err);
	if (code != RELMQ_OK || out->chosen)
		return code;

	code = relmq__db_runf(db, NULL, err,
	    "INSERT IGNORE INTO relmq_broker (id, broker, changed_at) SELECT 1, IF(" HAS_RUN
	    ", 'rabbitmq', %s:text), NOW(6)",
	    name_of(broker));
	return code == RELMQ_OK ? ask(db, RELMQ__BROKER_ROW_SHARED, out, err) : code;
}

relmq_code relmq__broker_row_refill(relmq__db *db, relmq__error *err)
{
	return relmq__db_runf(
	    db, NULL, err, "INSERT IGNORE INTO relmq_broker (id, broker, changed_at) VALUES (1, 'none', NOW(6))");
}

relmq_code relmq__broker_row_lock(relmq__db *db, relmq__broker_row *out, relmq__error *err)
{
	return ask(db, "SELECT broker = 'none' FROM relmq_broker WHERE id = 1 FOR UPDATE", out, err);
}

relmq_code relmq__broker_row_set(relmq__db *db, int broker, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_broker (id, broker, changed_at) VALUES (1, %s:text, NOW(6)) ON DUPLICATE KEY UPDATE"
	    " changed_at = IF(broker = VALUES(broker), changed_at, NOW(6)), broker = VALUES(broker)",
	    name_of(broker));
}

relmq_code relmq__broker_row_awaited(relmq__db *db, const char *vhost, char out[RELMQ__AWAITED_SIZE], relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	char names[2 * RELMQ__AWAITED_SIZE] = "";
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT queue FROM relmq_layout JOIN relmq_broker ON broker = 'none' WHERE NOT vhost <=> %s:bytes"
	    " OR counted_at IS NULL OR lacks_bindings ORDER BY queue LIMIT 10",
	    vhost);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		size_t len = strlen(names);
		(void) snprintf(names + len, sizeof(names) - len, "%s%s", len > 0 ? ", " : "", row[0]);
	}
	mysql_free_result(rows);

	relmq__report_copy_text(out, RELMQ__AWAITED_SIZE, names);
	return code;
}

relmq_code relmq__broker_row_differs(relmq__error *err)
{
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "this database's messages go through RabbitMQ, but the configuration has \"broker\": \"none\": remove that"
	    " key, or run `relmq setup` to leave RabbitMQ");
}

relmq_code relmq__broker_row_require_none(relmq__db *db, relmq__error *err)
{
	relmq__broker_row row;
	relmq__error why = {};
	relmq_code code = relmq__broker_row_offer(db, RELMQ__BROKER_NONE, &row, &why);
	if (code == RELMQ_EDB && relmq__db_is_refusal((unsigned) why.native))
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "\"broker\": \"none\" needs the table relmq_broker: run `relmq setup`, and check the account's"
		    " rights: %s",
		    why.text);
	if (code != RELMQ_OK)
		return relmq__fail_from(err, why.code, why.flags, why.origin, why.native, "%s", why.text);

	return row.broker == RELMQ__BROKER_NONE ? RELMQ_OK : relmq__broker_row_differs(err);
}
