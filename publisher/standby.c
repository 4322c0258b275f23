/* publisher/standby.c - tells a move to another virtual host from a second relay that has the wrong one. */
#include "publisher/standby.h"

#include <string.h>

#include "base/clock.h"
#include "base/log.h"

enum { RESTART_LEASES = 3 }; /* how long the outbox's own relay may take to start */

#define LONGEST_MOVE_US (INT64_C(24) * 3600 * 1'000'000) /* from the new file's setup to the old relay's end */

/* What a relay of another virtual host expects of the outbox's own relay. */
typedef enum expectation { IS_REPLACED, MAY_RESTART, WILL_RESTART } expectation;

/* A file that has none of the outbox's queues is either a second service's, or has moved and renamed its queues. Taking
 * the outbox from a service loses that service's events. So a consumer in the outbox's virtual host rules a move out,
 * and so do two files that have long been in use together. A presumed virtual host may be wrong, and only delays. */
static relmq_code expect_own_relay(
    relmq__db *db, const relmq__settings *s, const relmq__vhost *v, expectation *out, relmq_error *err)
{
	*out = IS_REPLACED;
	bool has_known_consumer = v->has_consumer && !v->is_presumed;

	if (v->fit == RELMQ__VHOST_EDITED || (v->fit == RELMQ__VHOST_UNCLEAR && !has_known_consumer))
		return RELMQ_OK;

	int64_t overlap_us = 0;
	relmq_code code = relmq__vhost_overlap(db, s, v, &overlap_us, err);
	bool is_in_use = v->has_consumer || overlap_us > LONGEST_MOVE_US;
	if (is_in_use && !v->is_presumed)
		*out = WILL_RESTART;
	else if (is_in_use || overlap_us >= 0 || !v->record.has_run)
		*out = MAY_RESTART;
	return code;
}

/* For a relay that does not fit. */
static relmq_code may_move(
    relmq__standby *b, relmq__db *db, const relmq__settings *s, const relmq__vhost *v, bool *may, relmq_error *err)
{
	relmq__other_relays others;

	expectation own_relay;

	relmq_code code = relmq__vhost_other_relays(db, s->rabbitmq.vhost, &others, err);
	if (code == RELMQ_OK)
		code = expect_own_relay(db, s, v, &own_relay, err);
	if (code != RELMQ_OK)
		return code;

	/* After an outage of the database, the other relay may only be slower to connect. */
	bool had_outage = relmq__now_ms() - b->looked_ms > s->publisher.lease_ms;
	bool waits_anew = b->until_ms == 0 ? own_relay != IS_REPLACED : had_outage;
	b->looked_ms = relmq__now_ms();
	if (waits_anew || (others.live > 0 && !relmq__vhost_has_moved_before(v)))
		b->until_ms = b->looked_ms + RESTART_LEASES * s->publisher.lease_ms;

	bool is_awaited = others.live > 0 || own_relay == WILL_RESTART || b->looked_ms < b->until_ms;
	*may = !is_awaited && !v->record.is_pinned;
	return RELMQ_OK;
}

/* Of two relays that write at once, one finds the other's record afterwards. */
static relmq_code record(relmq__db *db, const relmq__settings *s, relmq__vhost *v, relmq_error *err)
{
	const relmq__vhost_record was = v->record;
	relmq_code code = relmq__vhost_write(db, v, s->rabbitmq.vhost, s->defaults >= RELMQ__DEFAULTS_0_6, err);
	if (code == RELMQ_OK)
		code = relmq__vhost_compare(db, s, v, err);
	if (code != RELMQ_OK)
		return code;

	if (v->fit == RELMQ__VHOST_FITS && was.name[0] != '\0' && strcmp(was.name, v->name) != 0)
		LOG_WARN("lease", "the outbox has moved from the virtual host %s to %s", was.name, v->name);
	return relmq__vhost_check_relay(v, s, err);
}

/* Records where the running relays send, so that it is still known while they restart. */
static relmq_code record_seen(relmq__db *db, const relmq__settings *s, relmq__vhost *v, relmq_error *err)
{
	relmq_code code = relmq__vhost_write(db, v, v->name, false, err);
	return code == RELMQ_OK ? relmq__vhost_compare(db, s, v, err) : code;
}

/* Only a relay that has reached its virtual host records it, so that a misspelt name leaves no trace. */
relmq_code relmq__standby_decide(
    relmq__standby *b, relmq__db *db, const relmq__settings *s, relmq__vhost *v, bool has_broker, relmq_error *err)
{
	relmq_code code = v->is_seen && v->record.is_readable ? record_seen(db, s, v, err) : RELMQ_OK;
	bool goes_on = v->fit == RELMQ__VHOST_FITS;
	if (code == RELMQ_OK)
		code = relmq__vhost_check_relay(v, s, err);
	if (code == RELMQ_OK && !goes_on)
		code = may_move(b, db, s, v, &goes_on, err);

	bool is_recorded = strcmp(v->record.name, s->rabbitmq.vhost) == 0 &&
	    (v->record.is_pinned || s->defaults < RELMQ__DEFAULTS_0_6);
	bool may_record = v->record.is_readable && !v->without_broker && !v->has_unknown_relay;
	bool records = goes_on && may_record && !is_recorded;
	if (code == RELMQ_OK && records && has_broker)
		code = record(db, s, v, err);
	if (code != RELMQ_OK)
		return code;

	b->has_decided = true;
	b->has_record = v->record.is_readable;
	b->awaits_broker = records && !has_broker;
	if (records && has_broker)
		goes_on = v->fit == RELMQ__VHOST_FITS;
	bool awaits_older = goes_on && v->has_unknown_relay && s->defaults >= RELMQ__DEFAULTS_0_6;

	if (awaits_older && !b->awaits_older)
		LOG_INFO(
		    "lease", "this relay sends once the older relays have stopped, whose virtual host is not known");
	b->awaits_older = awaits_older;
	b->may_send = goes_on && !b->awaits_broker && !awaits_older;

	if (!goes_on && b->outbox[0] == '\0')
		LOG_WARN("lease",
		    "this relay stands by, because the outbox sends to the virtual host %s,"
		    " and the file has %s: " RELMQ__VHOST_REMEDY,
		    v->name, s->rabbitmq.vhost);

	bool stands_by = !goes_on || (b->awaits_broker && v->fit != RELMQ__VHOST_FITS);
	(void) snprintf(b->outbox, sizeof(b->outbox), "%s", stands_by ? v->name : "");
	return RELMQ_OK;
}
