/* publisher/store/session.c - opens the store thread's session, and decides after a failure whether to keep it. */
#include "publisher/store/session.h"

#include "base/clock.h"
#include "base/contact.h"
#include "base/log.h"
#include "records/homes/upgrade.h"
#include "schema/migrate.h"

enum { LOCK_WAIT_PARTS = 4 }; /* a lock wait lasts at most 1/4 of a lease */

/* Pauses after conflicts, such as deadlocks. They stay short, because no lease is renewed during a pause. */
enum { CONFLICT_FIRST_MS = 2, CONFLICT_MAX_MS = 50 };

/* The server takes a lock wait time-out only in whole seconds. */
static unsigned lock_wait_s(const relmq__publisher_settings *p)
{
	unsigned seconds = (unsigned) (p->lease_ms / LOCK_WAIT_PARTS / 1000);
	return seconds > 0 ? seconds : 1;
}

void relmq__store_init_session(relmq__store *s)
{
	s->mysql = relmq__lease_bound_session(s->relay->settings, lock_wait_s(s->settings));
	s->outage = (relmq__outage) RELMQ__OUTAGE_INIT("store", "the database");
	s->outage.where = s->db.hosts.text;
	s->conflicts = (relmq__backoff){ .first_ms = CONFLICT_FIRST_MS, .cap_ms = CONFLICT_MAX_MS };
}

static relmq_code confirm_defaults(relmq__store *s, relmq__error *err)
{
	bool must_record = false;
	relmq_code code = relmq__upgrade_check(&s->db, s->relay->settings, NULL, &must_record, err);
	if (code == RELMQ_OK && must_record)
		code = relmq__upgrade_check_relay(&s->db, err);
	if (code == RELMQ_OK && must_record)
		code = relmq__upgrade_record(&s->db, NULL, err);

	s->is_confirmed = code == RELMQ_OK;
	return code;
}

relmq_code relmq__store_open_session(relmq__store *s, relmq__error *err)
{
	relmq_code code = relmq__db_open(&s->db, &s->mysql, lock_wait_s(s->settings), err);

	/* A row that was written with the constraints switched off still breaks them when the relay updates the row,
	 * and would fail its whole batch for ever. (MySQL has no such switch for a session.) */
	if (code == RELMQ_OK && s->db.is_mariadb)
		code = relmq__db_runf(&s->db, NULL, err, "SET SESSION check_constraint_checks = 0");
	if (code == RELMQ_OK)
		code = relmq__needs_check_session(
		    &s->needs, RELMQ__FOR_RELAY, &s->db, s->relay->settings, s->relay->lease.emptied.had_leases, err);
	if (code == RELMQ_OK && !s->is_confirmed)
		code = confirm_defaults(s, err);
	if (code != RELMQ_OK) {
		relmq__db_close(&s->db); /* a conflict would otherwise keep a session that was never checked */
		return code;
	}

	relmq__db_log_less(&s->db);
	s->db.writable.may_lose = true; /* if the server loses a settlement or a take, the row is only sent again */

	/* An outage ends when statements succeed again, not when the server accepts a connection. */
	if (!s->outage.down)
		LOG_INFO("store", "connected to database %s on %s", s->mysql.database, s->db.hosts.text);

	s->relay->lease.next_tick_ms = 0;
	if (s->lost)
		s->settler.regained_ms = relmq__now_ms();
	s->lost = false;

	relmq__doorbell_move(&s->relay->doorbell, s->db.hosts.at);
	return RELMQ_OK;
}

/* A failed statement loses no row. The session is replaced, unless only the transaction has to run again. */
void relmq__store_recover(relmq__store *s, const relmq__error *err)
{
	bool has_other_index = false;
	if (err->native == RELMQ__ER_NO_SUCH_INDEX)
		has_other_index = relmq__due_index_gone(&s->scan.due_index, &s->db);
	if (has_other_index)
		return;

	relmq__outage_failed(&s->outage, err);
	if (s->db.class == RELMQ__DB_RETRY_TX && s->db.mysql != NULL) {
		s->retry_at_ms = relmq__now_ms() + relmq__backoff_next_ms(&s->conflicts);
		return;
	}

	s->retry_at_ms = s->outage.retry_at_ms;
	s->lost = s->lost || relmq__db_is_outage(s->db.class);
	relmq__contact_lost(RELMQ__WITH_DATABASE, err->text);
	relmq__db_close(&s->db);
}

void relmq__store_note_success(relmq__store *s)
{
	relmq__backoff_reset(&s->conflicts);
	if (s->outage.down)
		relmq__outage_over(&s->outage);
}
