/* consumer/report/last_effect.c - remembers a message until a heartbeat has been committed after it. */
#include "consumer/report/last_effect.h"

#include <string.h>

#include "base/clock.h"
#include "db/literal.h"

void relmq__last_effect_note(relmq__last_effect *l, const relmq_delivery *d)
{
	amqp_bytes_t id = relmq__delivery_id_bytes(d);
	size_t name_len = strlen(d->consumer);
	if (id.len == 0 || id.len > sizeof(l->newest.id) || name_len >= sizeof(l->newest.consumer))
		return;

	(void) pthread_mutex_lock(&l->lock);
	memcpy(l->newest.consumer, d->consumer, name_len + 1);
	memcpy(l->newest.id, id.bytes, id.len);
	l->newest.id_len = id.len;
	l->newest.at_ms = relmq__now_ms();
	(void) pthread_mutex_unlock(&l->lock);
}

/* Sessions end one after the other, and any of them may be the one that ended with the loss. An earlier message may be
 * in the backup, and a later one was committed after the restore. A full list replaces its last entry. */
void relmq__last_effect_session_ended(relmq__last_effect *l)
{
	(void) pthread_mutex_lock(&l->lock);
	if (l->newest.at_ms != 0) {
		l->unverified.count += l->unverified.count < RELMQ__UNVERIFIED_MAX;
		l->unverified.items[l->unverified.count - 1] = l->newest;
		l->newest.at_ms = 0;
	}
	(void) pthread_mutex_unlock(&l->lock);
}

bool relmq__last_effect_is_unverified(relmq__last_effect *l)
{
	(void) pthread_mutex_lock(&l->lock);
	bool unverified = l->unverified.count > 0;
	(void) pthread_mutex_unlock(&l->lock);
	return unverified;
}

/* Whether message_inbox lacks the message. False after a failure: the heartbeat then decides alone, or fails too. */
static bool is_missing(relmq__db *db, const relmq__effect *e)
{
	relmq__error ignored;
	int64_t found = 0;
	relmq_code code = relmq__db_number(db, 0, &found, &ignored,
	    "SELECT 1 FROM message_inbox WHERE consumer = %s:bytes AND msg_id = %.*s:bytes", e->consumer,
	    (int) e->id_len, e->id);
	return code == RELMQ_OK && found == 0;
}

relmq_code relmq__last_effect_beat(relmq__last_effect *l, relmq__heartbeat *h, relmq__db *db, int64_t interval_ms,
    int64_t retention_ms, relmq__error *err)
{
	int64_t began_ms = relmq__now_ms(), last_beat_us = h->beat_us;

	(void) pthread_mutex_lock(&l->lock);
	relmq__unverified_effects asked = l->unverified;
	(void) pthread_mutex_unlock(&l->lock);

	bool lacks = false;
	for (const relmq__effect *e = asked.items; h->beats > 0 && !lacks && e < asked.items + asked.count; e++)
		if (retention_ms == 0 || began_ms - e->at_ms < retention_ms / 2)
			lacks = is_missing(db, e);

	relmq_code code = relmq__heartbeat_write(h, db, interval_ms, lacks, err);
	if (code != RELMQ_OK || h->beat_us == last_beat_us)
		return code;

	(void) pthread_mutex_lock(&l->lock);
	l->unverified.count -= asked.count;
	memmove(l->unverified.items, l->unverified.items + asked.count, l->unverified.count * sizeof(relmq__effect));
	if (l->newest.at_ms < began_ms)
		l->newest.at_ms = 0;
	(void) pthread_mutex_unlock(&l->lock);
	return RELMQ_OK;
}
