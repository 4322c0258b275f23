/* publisher/emptied.c - notices that the relay's own rows are gone, and writes them again. */
#include "publisher/emptied.h"

#include "base/clock.h"
#include "base/log.h"
#include "records/homes/broker_row.h"
#include "schema/migrate.h"

enum { REFILL_AFTER_MS = 100 }; /* so that a suite can finish emptying, or write its own rows */

static relmq_code read_creation(relmq__db *db, int64_t *created_s, relmq__error *err)
{
	return relmq__db_number(db, 0, created_s, err,
	    "SELECT UNIX_TIMESTAMP(create_time) FROM information_schema.tables"
	    " WHERE table_schema = DATABASE() AND table_name = 'outbox_lease'");
}

/* A restore creates the tables anew, and a row of the relay's would stop their load. So new tables count as emptied
 * only once the application has written a message into them. */
static relmq_code is_emptied(relmq__emptied *e, relmq__db *db, bool *is, relmq__error *err)
{
	int64_t created_s = 0, is_used = 1;
	relmq_code code = read_creation(db, &created_s, err);
	if (code == RELMQ_OK && created_s != e->created_s)
		code = relmq__db_number(db, 0, &is_used, err,
		    "SELECT UNIX_TIMESTAMP(created_at) >= %lld FROM message_outbox ORDER BY id DESC LIMIT 1",
		    (long long) created_s);

	*is = code == RELMQ_OK && is_used != 0;
	if (*is)
		e->created_s = created_s;
	return code;
}

static relmq_code refill(relmq__emptied *e, relmq__db *db, bool lacks_leases, relmq__error *err)
{
	relmq_code code = e->had_broker ? relmq__broker_row_refill(db, err) : RELMQ_OK;
	if (code == RELMQ_OK && lacks_leases)
		code = relmq__vhost_refill_leases(db, &e->vhost, err);
	if (code != RELMQ_OK)
		return code;

	LOG_WARN("lease", "%s was emptied, so this relay has written its rows again",
	    lacks_leases ? "outbox_lease" : "relmq_broker");
	e->has_refilled = true;
	return RELMQ_OK;
}

relmq_code relmq__emptied_refill(relmq__emptied *e, relmq__db *db, relmq__error *err)
{
	int64_t leases = 0, brokers = 0, due_ms = e->refill_at_ms;
	e->refill_at_ms = 0;

	relmq_code code = relmq__db_number(db, 0, &leases, err, "SELECT COUNT(*) FROM outbox_lease");
	if (code == RELMQ_OK && e->had_broker)
		code = relmq__db_number(db, 0, &brokers, err, "SELECT COUNT(*) FROM relmq_broker");
	if (code == RELMQ_OK && leases > 0 && !e->had_leases)
		code = read_creation(db, &e->created_s, err);
	e->had_leases = e->had_leases || (leases > 0 && code == RELMQ_OK);

	bool lacks_leases = e->had_leases && leases == 0;
	bool lacks_broker = e->had_broker && brokers == 0;
	if (code == RELMQ_OK && (lacks_leases || lacks_broker)) {
		if (due_ms == 0 || relmq__now_ms() < due_ms) {
			e->refill_at_ms = due_ms != 0 ? due_ms : relmq__now_ms() + REFILL_AFTER_MS;
			return RELMQ_OK;
		}

		bool may_write = false;
		e->has_refilled = false;
		code = is_emptied(e, db, &may_write, err);
		if (may_write)
			code = refill(e, db, lacks_leases, err);
	}

	if (code == RELMQ_OK && e->has_refilled) /* each time, because a suite empties one table after another */
		code = relmq__migrate_refill(db, err);

	/* Without a right or a table the rows stay missing, and `relmq status` says so. */
	return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;
}
