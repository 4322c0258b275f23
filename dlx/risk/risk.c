/* dlx/risk/risk.c - reads what a queue's inbox remembers, and which parked messages share an idempotency key. */
#include "dlx/risk/risk.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "db/times.h"
#include "records/message/source.h"
#include "records/queues/queue_row.h"
#include "records/waiting/failure_table.h"
#include "schema/migrate.h"

/* Takes the queue, and three states of message_failure. */
#define UNFINISHED_DEAD_LETTERS                                                                                   \
	" FROM message_failure f FORCE INDEX (state)"                                                             \
	" STRAIGHT_JOIN message_inbox i FORCE INDEX (PRIMARY) ON i.consumer = f.consumer AND i.msg_id = f.msg_id" \
	" WHERE f.queue = %s:bytes AND f.state IN (%d, %d, %d) AND i.state = " RELMQ__SQL_INBOX_PROCESSING

/* Frees the rows. */
static relmq_code collect_ids(relmq__idset *ids, MYSQL_RES *rows, relmq__error *err)
{
	bool has_room = relmq__idset_init(ids, (size_t) mysql_num_rows(rows));
	for (MYSQL_ROW row; has_room && (row = mysql_fetch_row(rows)) != NULL;)
		has_room = relmq__idset_add(ids, relmq__hash(row[0], strlen(row[0])));

	mysql_free_result(rows);
	return has_room ? RELMQ_OK : relmq__fail_nomem(err);
}

static bool has_id(const relmq__idset *ids, amqp_bytes_t id)
{
	return ids->count > 0 && relmq__idset_has(ids, relmq__hash(id.bytes, id.len));
}

/* The consumer needs no such list: it finds the token when it claims the id. */
static relmq_code read_half_done(relmq__idset *ids, relmq__db *db, const char *queue, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT i.msg_id" UNFINISHED_DEAD_LETTERS " AND i.lease_owner LIKE '" RELMQ__INBOX_TXN_TOKEN "%%'", queue,
	    RELMQ__FAILURE_PARKED, RELMQ__FAILURE_REPLAYED, RELMQ__FAILURE_DROPPED);
	return code == RELMQ_OK ? collect_ids(ids, rows, err) : code;
}

/* once_per gives all calls for one step the same idempotency key. While the queue has that once_per and an external
 * handler, the consumer gives a new key to a replay that is for another step. After a change, it keeps the old key.
 * The subquery reads all ids of the queue, but only if a parked message was called under another once_per. */
static relmq_code read_shared_keys(
    relmq__idset *ids, relmq__db *db, const relmq__consumer_queue *entry, relmq__error *err)
{
	bool chooses_keys = entry->once_per != NULL && relmq__handler_kind_is_external(entry->handler.kind);
	MYSQL_RES *rows = NULL;

	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT i.msg_id" UNFINISHED_DEAD_LETTERS
	    " AND IF(i.once_per_hash <> CRC32(%s:bytes), i.idempotency_key IS NOT NULL OR i.msg_id IN"
	    " (SELECT idempotency_key FROM message_inbox WHERE consumer = %s:bytes AND idempotency_key IS NOT NULL),"
	    " FALSE)",
	    entry->queue, RELMQ__FAILURE_PARKED, RELMQ__FAILURE_REPLAYED, RELMQ__FAILURE_DROPPED,
	    chooses_keys ? entry->once_per : "", entry->name);
	return code == RELMQ_OK ? collect_ids(ids, rows, err) : code;
}

/* The configured retention says nothing of a queue that is not in consumer.queues. So if that queue's consumers have
 * recorded none, its inbox is trusted only back to its oldest id. */
static relmq_code prove_queue(relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s,
    const relmq__queue_rows *rows, const char *queue, relmq__error *err)
{
	if (relmq__settings_consumed(s, queue) != NULL)
		return RELMQ_OK;

	relmq__retention kept = { 0 };
	relmq_code code;
	const relmq__queue_row *row = relmq__queue_rows_find(rows, queue);
	if (row == NULL || row->inbox[0] == '\0') {
		code = relmq__retention_prove_unnamed(db, queue, &kept.forgotten_us, err);
	} else {
		code = relmq__retention_read(db, s, queue, &kept, err);
		if (code == RELMQ_OK)
			code = relmq__retention_prove(db, queue, row->inbox, &kept, err);
	}

	if (!kept.recorded && kept.forgotten_us > facts->unrecorded_us) {
		facts->unrecorded_us = kept.forgotten_us;
		(void) snprintf(facts->unrecorded, sizeof(facts->unrecorded), "%s", queue);
	}
	return code;
}

/* facts->kept.recorded tells only of the queues that have a row, so `queue` is checked in any case. */
static relmq_code prove_reached_queues(relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s,
    const char *queue, bool reaches_others, relmq__error *err)
{
	relmq__queue_rows rows;
	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	if (code == RELMQ_OK)
		code = prove_queue(facts, db, s, &rows, queue, err);

	bool checks_all = reaches_others && !facts->kept.recorded;
	for (size_t i = 0; code == RELMQ_OK && checks_all && i < rows.count; i++)
		code = prove_queue(facts, db, s, &rows, rows.all[i].queue, err);

	relmq__queue_rows_free(&rows);
	return code;
}

static relmq_code read_memory(relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s, const char *queue,
    bool reaches_others, relmq__error *err)
{
	relmq_code code = relmq__retention_read(db, s, reaches_others ? "" : queue, &facts->kept, err);
	if (code == RELMQ_OK)
		code = prove_reached_queues(facts, db, s, queue, reaches_others, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &facts->installed_s, err,
		    "SELECT " RELMQ__EPOCH_US("MIN(applied_at)") " DIV 1000000 FROM relmq_schema");

	/* The last tenth of the retention is the time that the replay has to reach a consumer. */
	int64_t by_retention_us = (int64_t) time(NULL) * 1'000'000 - facts->kept.ms * 900;
	if (facts->kept.ms > 0 && by_retention_us > facts->kept.forgotten_us)
		facts->kept.forgotten_us = by_retention_us;
	facts->reaches_services = reaches_others && s->service_count > 0 && s->broker != RELMQ__BROKER_NONE;

	const relmq__consumer_queue *entry = relmq__settings_consumed(s, queue);
	if (code == RELMQ_OK && entry != NULL)
		code = read_shared_keys(&facts->shared_keys, db, entry, err);
	return code;
}

/* The queue's row counts if the configuration lacks the queue. */
static relmq_code read_queue_rules(
    relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s, const char *queue, relmq__error *err)
{
	const relmq__consumer_queue *entry = relmq__settings_consumed(s, queue);
	if (entry != NULL) {
		(void) snprintf(facts->consumer, sizeof(facts->consumer), "%s", entry->name);
		facts->has_one_key = entry->key_from != NULL && strcmp(entry->key_from, "queue") == 0;
		return RELMQ_OK;
	}

	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT inbox, key_from = 'queue' FROM relmq_layout WHERE queue = %s:bytes AND inbox <> ''", queue);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	(void) snprintf(facts->consumer, sizeof(facts->consumer), "%s", row != NULL ? row[0] : queue);
	facts->has_one_key = row != NULL && relmq__field_number(row[1]) != 0;
	mysql_free_result(rows);
	return code;
}

relmq_code relmq__risk_read(relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s, const char *queue,
    bool reaches_others, relmq__error *err)
{
	relmq__risk_free(facts);
	facts->kept.ms = s->consumer.inbox_retention_ms;

	/* relmq__retention_read() does without these tables, for the sake of status. A replay must not. */
	static const char *const tables[] = { "relmq_layout", "relmq_consumer", "relmq_retired" };
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && i < sizeof(tables) / sizeof(tables[0]); i++)
		code = relmq__schema_require(db, tables[i], "queue", err);

	if (code == RELMQ_OK)
		code = read_memory(facts, db, s, queue, reaches_others, err);
	if (code == RELMQ_OK)
		code = read_queue_rules(facts, db, s, queue, err);
	if (code == RELMQ_OK)
		code = read_half_done(&facts->half_done, db, queue, err);
	return code == RELMQ_OK ? relmq__overtaking_read_queue(&facts->order, db, queue, facts->consumer, err) : code;
}

relmq_code relmq__risk_read_inbox(
    relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s, const char *queue, relmq__error *err)
{
	relmq__risk_free(facts);
	return read_memory(facts, db, s, queue, false, err);
}

void relmq__risk_free(relmq__risk_facts *facts)
{
	relmq__idset_free(&facts->shared_keys);
	relmq__idset_free(&facts->half_done);
	relmq__overtaking_free(&facts->order);
	*facts = (relmq__risk_facts){ 0 };
}

/* --- judging ----------------------------------------------------------------------------------- */

uint64_t relmq__risk_order_hash(const relmq__risk_facts *facts, const char *business_key)
{
	const char *key = facts->has_one_key ? RELMQ__WHOLE_QUEUE : business_key;
	return relmq__business_key_hash(key, strlen(key));
}

relmq__dead_letter relmq__risk_letter(const relmq__parked *m, uint64_t order_hash)
{
	return (relmq__dead_letter){ .id = amqp_cstring_bytes(m->id),
		.order_hash = order_hash,
		.written_s = m->age_s >= 0 ? (int64_t) time(NULL) - m->age_s : -1,
		.dead_lettered_s = m->dead_lettered_s,
		.is_conflict = m->is_conflict };
}

/* A message's time has whole seconds, so one from the same second counts as earlier. */
static bool is_before(int64_t time_s, int64_t at_us)
{
	return time_s < (at_us + 999'999) / 1'000'000;
}

/* The earliest time at which a copy of the message may have taken effect; -1: not known. A message whose id was done
 * would not have been parked. */
static int64_t earliest_effect_s(const relmq__dead_letter *letter, const relmq__overtaking *order)
{
	if (letter->written_s >= 0)
		return letter->written_s;
	if (letter->dead_lettered_s >= 0)
		return letter->dead_lettered_s;
	return order->parked_us > RELMQ__PARKED_LONG_AGO_US ? order->parked_us / 1'000'000 : -1;
}

static relmq__risk risk_to_effect(
    const relmq__risk_facts *facts, const relmq__dead_letter *letter, const relmq__overtaking *order)
{
	if (letter->is_conflict)
		return RELMQ__RISK_CONFLICT;
	if (has_id(&facts->half_done, letter->id))
		return RELMQ__RISK_HALF_DONE;
	if (has_id(&facts->shared_keys, letter->id))
		return RELMQ__RISK_SHARED_KEY;

	int64_t since_s = earliest_effect_s(letter, order);
	if (since_s < 0 && is_before(facts->installed_s, relmq__max(facts->kept.forgotten_us, facts->unrecorded_us)))
		return RELMQ__RISK_UNDATED;
	if (since_s >= 0 && is_before(since_s, facts->kept.forgotten_us))
		return RELMQ__RISK_FORGOTTEN;
	if (since_s >= 0 && is_before(since_s, facts->unrecorded_us))
		return RELMQ__RISK_UNRECORDED;
	return facts->reaches_services ? RELMQ__RISK_UNASKED : RELMQ__RISK_NONE;
}

relmq__risk relmq__risk_of(const relmq__risk_facts *facts, const relmq__dead_letter *letter,
    const relmq__overtaking *order, relmq__replay_flags flags)
{
	relmq__risk risk = flags.force ? RELMQ__RISK_NONE : risk_to_effect(facts, letter, order);
	if (risk != RELMQ__RISK_NONE || flags.out_of_order)
		return risk;

	if (order->verdict == RELMQ__OVERTAKEN)
		return RELMQ__RISK_OVERTAKEN;
	return order->verdict == RELMQ__ORDER_UNKNOWN && !flags.force ? RELMQ__RISK_UNWATCHED : RELMQ__RISK_NONE;
}

const char *relmq__risk_text(relmq__risk risk)
{
	static const char *const texts[RELMQ__RISKS] = {
		[RELMQ__RISK_FORGOTTEN] =
		    "the inbox may have forgotten that a copy took effect (consumer.inbox_retention, a"
		    " changed \"name\", or a retired queue); check that the effect is missing, and would undo no later one",
		[RELMQ__RISK_UNRECORDED] =
		    "the queue's retention is not recorded or not readable, and its inbox's oldest id is"
		    " newer; use the configuration and account of that queue's consumers",
		[RELMQ__RISK_UNDATED] =
		    "there is no time of writing, so the inbox may have forgotten that a copy took effect;"
		    " check that the effect is missing",
		[RELMQ__RISK_SHARED_KEY] =
		    "an earlier once_per gave other messages the same idempotency key, so a replay may"
		    " do nothing; send a missing effect under a new id",
		[RELMQ__RISK_UNASKED] =
		    "the exchange may reach `services`, whose inboxes may have forgotten the id; leave out"
		    " --to, or check those services' inbox_retention and \"name\"",
		[RELMQ__RISK_CONFLICT] =
		    "a conflict shares an id or a step of once_per with an earlier message; check that it"
		    " must take effect too",
		[RELMQ__RISK_HALF_DONE] =
		    "the handler has ended its transaction, so a part of the effect may be committed; check that,"
		    " and undo that part",
		[RELMQ__RISK_OVERTAKEN] =
		    "a later message of the same key has taken effect since the parking; check that a"
		    " replay does not undo that effect",
		[RELMQ__RISK_UNWATCHED] =
		    "relmq cannot tell whether a later message of the same key has taken effect since the"
		    " parking; check that a replay does not undo such an effect",
	};
	assert(risk > RELMQ__RISK_NONE && risk < RELMQ__RISKS);
	return texts[risk];
}

const char *relmq__risk_flag(relmq__risk risk)
{
	return risk == RELMQ__RISK_OVERTAKEN || risk == RELMQ__RISK_UNWATCHED ? "--out-of-order" : "--force";
}
