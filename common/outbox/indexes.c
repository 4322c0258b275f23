/* outbox/indexes.c - asks the server which optional indexes exist. */
#include "outbox/indexes.h"

#include <stdio.h>
#include <string.h>

#include "db/table_lock.h"
#include "outbox/status.h"
#include "schema/migrate_lock.h"

/* The audit's index `due` ends with the destination. */
#define AUDITS_COLUMNS "status, next_retry_at, id, exchange, routing_key"

static const struct {
	const char *name, *columns, *stand_in;
} indexes[RELMQ__INDEXES] = {
	[RELMQ__INDEX_DUE] = { "due", "status, next_retry_at", "ready" },
	[RELMQ__INDEX_MSG_ID] = { "msg_id", "msg_id", "PRIMARY" },
};

const char *relmq__index_name(relmq__index index)
{
	return indexes[index].name;
}

relmq_code relmq__index_exists(relmq__db *db, relmq__index index, bool *exists, relmq__error *err)
{
	char table[64];
	(void) snprintf(table, sizeof(table), "message_outbox FORCE INDEX (%s)", indexes[index].name);
	return relmq__schema_has(db, table, "id", exists, err);
}

const char *relmq__index_to_force(relmq__db *db, relmq__index index)
{
	bool exists = false;
	bool known = relmq__index_exists(db, index, &exists, NULL) == RELMQ_OK;
	return exists || !known ? indexes[index].name : indexes[index].stand_in;
}

relmq_code relmq__count_scheduled(relmq__db *db, int64_t most, int64_t *count, relmq__error *err)
{
	return relmq__db_number(db, 0, count, err,
	    "SELECT COUNT(*) FROM (SELECT 1 FROM message_outbox FORCE INDEX (ready)"
	    " WHERE status = " RELMQ__SQL_SCHEDULED " LIMIT %lld) few",
	    (long long) most);
}

/* --- choosing ------------------------------------------------------------------------------ */

typedef struct contents { /* of the database */
	int64_t version, sagas, sent, scheduled;
} contents;

static relmq_code read_contents(relmq__db *db, contents *c, relmq__error *err)
{
	bool has_sagas = false;
	relmq_code code = relmq__db_number(db, 0, &c->version, err, "SELECT MAX(version) FROM relmq_schema");
	if (code == RELMQ_OK) /* a plan for an upgrade is made before the migrations */
		code = relmq__schema_has(db, "message_saga", "id", &has_sagas, err);
	if (code == RELMQ_OK && has_sagas)
		code = relmq__db_number(db, 0, &c->sagas, err, "SELECT 1 FROM message_saga LIMIT 1");
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &c->sent, err,
		    "SELECT 1 FROM message_outbox FORCE INDEX (ready) WHERE status = " RELMQ__SQL_SENT " LIMIT 1");
	return code == RELMQ_OK ? relmq__count_scheduled(db, RELMQ__FEW_SCHEDULED + 1, &c->scheduled, err) : code;
}

/* Says why each optional index is needed. The tables count as well as the settings, because a migration often runs with
 * another configuration than the daemons. */
static void give_reasons(const relmq__settings *s, const contents *c, relmq__index_plan *plan)
{
	const char **due = &plan[RELMQ__INDEX_DUE].reason, **msg_id = &plan[RELMQ__INDEX_MSG_ID].reason;
	if (c->version < RELMQ__SCHEMA_ONE_INDEX)
		*due = "schema version 6 needs it; --to 7 rebuilds the index ready, which then replaces it";
	if (c->scheduled > RELMQ__FEW_SCHEDULED)
		*due = "many rows are SCHEDULED";
	if (s->audit)
		*due = "the audit needs it";
	if (s->publisher.keep_sent || c->sent != 0)
		*msg_id = "sent rows are kept";
	if (s->saga_count > 0 || c->sagas != 0)
		*due = *msg_id = "sagas need it";
}

/* The keys stand in the order that the ALTERs of an upgrade leave, because that order breaks ties in the optimizer. */
void relmq__indexes_of_new_outbox(
    const relmq__settings *settings, relmq__index_choice choice, char keys[RELMQ__OUTBOX_KEYS_SIZE])
{
	relmq__index_plan plan[RELMQ__INDEXES] = { 0 };
	give_reasons(settings, &(contents){ .version = RELMQ__SCHEMA_ONE_INDEX }, plan);

	bool all = choice == RELMQ__INDEXES_ALL;
	bool has_due = all || plan[RELMQ__INDEX_DUE].reason != NULL;
	bool has_msg_id = all || plan[RELMQ__INDEX_MSG_ID].reason != NULL;
	(void) snprintf(keys, RELMQ__OUTBOX_KEYS_SIZE, "%s%sKEY ready (status, shard, id, key_hash, next_retry_at)%s",
	    has_due && !settings->audit ? "KEY due (status, next_retry_at), " : "",
	    has_msg_id ? "KEY msg_id (msg_id), " : "", settings->audit ? ", KEY due (" AUDITS_COLUMNS ")" : "");
}

relmq_code relmq__migrate_with_indexes(relmq__db *db, const relmq__settings *settings, int target,
    relmq__index_choice choice, relmq__fix_note *note, relmq__migrated *done, relmq__error *err)
{
	char keys[RELMQ__OUTBOX_KEYS_SIZE];
	relmq__indexes_of_new_outbox(settings, choice, keys);
	return relmq__migrate_to(db, target, keys, note, done, err);
}

/* Completes the plan, and appends the ALTER that fulfils it, or nothing. */
static relmq_code add_alter(
    relmq__db *db, bool audits, bool drops, relmq__index_plan *plan, relmq__buf *sql, relmq__error *err)
{
	int64_t has_destination = 0;
	relmq_code code = RELMQ_OK;
	if (audits)
		code = relmq__db_number(db, 0, &has_destination, err,
		    "SELECT 1 FROM information_schema.statistics WHERE table_schema = DATABASE()"
		    " AND table_name = 'message_outbox' AND index_name = 'due' AND column_name = 'routing_key'");

	const char *before = "ALTER TABLE message_outbox";
	for (relmq__index i = 0; i < RELMQ__INDEXES && code == RELMQ_OK; i++) {
		bool is_audits = audits && i == RELMQ__INDEX_DUE;
		code = relmq__index_exists(db, i, &plan[i].existed, err);
		if (plan[i].existed && plan[i].reason == NULL && !drops)
			plan[i].reason = "none is to be dropped";
		plan[i].is_rebuilt = is_audits && plan[i].existed && has_destination == 0;

		if (plan[i].is_rebuilt || (plan[i].existed && plan[i].reason == NULL)) {
			relmq__buf_addf(sql, "%s DROP KEY %s", before, indexes[i].name);
			before = ",";
		}
		if (plan[i].is_rebuilt || (!plan[i].existed && plan[i].reason != NULL)) {
			relmq__buf_addf(sql, "%s ADD KEY %s (%s)", before, indexes[i].name,
			    is_audits ? AUDITS_COLUMNS : indexes[i].columns);
			before = ",";
		}
	}
	return code;
}

relmq_code relmq__indexes_plan(relmq__db *db, const relmq__settings *settings, relmq__index_choice choice,
    relmq__index_plan plan[RELMQ__INDEXES], relmq__buf *sql, relmq__error *err)
{
	bool all = choice == RELMQ__INDEXES_ALL;
	for (relmq__index i = 0; i < RELMQ__INDEXES; i++)
		plan[i] = (relmq__index_plan){ .reason = all ? "all are asked for" : NULL };

	if (!all) {
		contents found = {};
		relmq_code code = read_contents(db, &found, err);
		if (code != RELMQ_OK)
			return code;
		give_reasons(settings, &found, plan);
	}

	return add_alter(db, settings->audit, choice == RELMQ__INDEXES_NEEDED, plan, sql, err);
}

relmq__index_choice relmq__index_choice_of(const char *name)
{
	return name != NULL && strcmp(name, "all") == 0 ? RELMQ__INDEXES_ALL : RELMQ__INDEXES_NEEDED;
}

relmq_code relmq__indexes_set(relmq__db *db, const relmq__settings *settings, relmq__index_choice choice,
    relmq__index_plan plan[RELMQ__INDEXES], relmq__error *err)
{
	relmq__migrate_lock lock;
	relmq__buf sql = { 0 };
	relmq_code code = relmq__migrate_lock_take(&lock, db, err);
	if (code != RELMQ_OK)
		return code;

	code = relmq__indexes_plan(db, settings, choice, plan, &sql, err);
	if (code == RELMQ_OK && (sql.len > 0 || sql.failed))
		code = relmq__db_run_exclusive(db, "message_outbox", relmq__buf_text(&sql), err);

	relmq__buf_free(&sql);
	relmq__migrate_lock_release(&lock);
	return code;
}
