/* admin/adopt/reading.c - an adoption by reading is one row of relmq_adoption. The relays do the rest. */
#include "admin/adopt/reading.h"

#include <string.h>

#include "admin/adopt/mapping.h"
#include "admin/adopt/record.h"
#include "admin/adopt/session.h"
#include "admin/adopt/triggers.h"
#include "base/clock.h"

#define LIVE_RELAYS "FROM outbox_relay WHERE expires_at > NOW(6)"

static const char *its_row(relmq__adoption *a)
{
	return relmq__adopt_text(a,
	    "FROM relmq_adoption WHERE " RELMQ__ADOPTED_DATABASE " = %s:text AND name = %s:text", a->schema_name,
	    a->table_name);
}

bool relmq__adopt_is_read(relmq__adoption *a)
{
	return relmq__adopt_count_if_allowed(a, its_row(a)) > 0;
}

/* Deletes the table's row of relmq_adoption. The DELETE waits for a relay's running batch, and no batch begins without
 * the row. */
static void delete_mapping(relmq__adoption *a)
{
	relmq__adopt_run(a, "DELETE %s", its_row(a));
}

/* A column that relays keep for the stored mapping; "" if it is NULL, or if the schema lacks it. With `same_ids`, also
 * "" if this command makes its message ids in another way. */
static const char *kept(relmq__adoption *a, const char *column, bool same_ids, const char *lock)
{
	if (!a->is_read || !relmq__adopt_ok(a))
		return "";
	const char *ids = same_ids ? relmq__adopt_text(a, "%s" RELMQ__AFTER_MSG_ID, a->id) : "";
	const char *value = relmq__adopt_value(
	    a, "SELECT %s %s AND INSTR(CAST(message AS BINARY), %s:bytes) = 1%s", column, its_row(a), ids, lock);
	(void) relmq__adopt_ignore_error(a, ER_BAD_FIELD_ERROR);
	return value;
}

/* The highest rows that relays have taken outlast an undo, because inboxes still know their message ids. Otherwise
 * nobody would notice a TRUNCATE before the next adoption. */
void relmq__adopt_stop_reading(relmq__adoption *a)
{
	relmq__adopt_run(a, "START TRANSACTION");
	const char *highest = kept(a, "highest_taken", false, " FOR UPDATE");

	if (*highest != '\0') {
		const char *id = kept(a, "SUBSTRING_INDEX(message, '" RELMQ__AFTER_MSG_ID "', 1)", false, "");
		relmq__adopt_store_taken(a, id, highest);
	}

	delete_mapping(a);
	a->err.code = relmq__db_finish(&a->db, a->err.code, &a->err);
}

const char *relmq__adopt_reading_command(relmq__adoption *a)
{
	return kept(a, "command", false, "");
}

bool relmq__adopt_ids_began_again(relmq__adoption *a)
{
	return *kept(a, "reused_up_to", false, "") != '\0';
}

static bool repeats_ids(relmq__adoption *a)
{
	const char *up_to = kept(a, "reused_up_to", true, "");
	if (*up_to == '\0')
		return false;
	return relmq__adopt_has_row(a, relmq__adopt_text(a, "%s AND %s <= %s", a->unsent, a->row_id->sql, up_to));
}

void relmq__adopt_renew_ids(relmq__adoption *a)
{
	if (a->is_read && *kept(a, "id", true, "") == '\0')
		a->other_ids_by = relmq__adopt_reading_command(a);

	if (!repeats_ids(a))
		return;

	a->begins_generation = true;
	a->generation++;
	relmq__adopt_write_values(a);

	if (repeats_ids(a))
		relmq__adopt_refuse(a,
		    "the row ids of %s have begun again, so --map msg_id would repeat message ids: put another text into"
		    " its expression",
		    a->name);
}

bool relmq__adopt_has_order(const relmq__adoption *a)
{
	const relmq__old_column *c = a->roles[RELMQ__AS_ORDER];
	if (a->roles[RELMQ__AS_KEY] == NULL)
		return true;
	if (c == NULL)
		return false;
	return c->time ? strstr(c->type, "(6)") != NULL : c->index != NULL || a->by_hand[RELMQ__AS_ORDER];
}

void relmq__adopt_check_reading(relmq__adoption *a)
{
	if (!relmq__adopt_has_order(a))
		relmq__adopt_refuse(a,
		    "%s has no AUTO_INCREMENT column and no time in microseconds, so reading cannot keep a key's order: "
		    "use triggers, name such a column in --map order=COLUMN, or give up the order with --map business_key=",
		    a->name);

	relmq__adopt_run(a, "DELETE FROM relmq_adoption WHERE FALSE");
	if (relmq__adopt_ignore_error(a, ER_NO_SUCH_TABLE))
		relmq__adopt_refuse(a, "the table relmq_adoption is missing: run `relmq migrate`");
	relmq__adopt_check_writes(a);

	const char *old = relmq__adopt_value(
	    a, "SELECT owner " LIVE_RELAYS " AND NOT JSON_CONTAINS_PATH(report, 'one', '$." RELMQ__READS_TABLES "')");
	if (*old != '\0')
		relmq__adopt_refuse(a, "the relay %s is too old to read an adopted table: upgrade it first", old);
}

/* Fails if another job still sends the table's rows. Writers only add unsent rows, and a purge only removes sent ones,
 * so more sent or fewer unsent rows show such a job. The first unsent row is watched too, for a job that deletes rows
 * more slowly than writers add them. */
static void watch_for_old_job(relmq__adoption *a)
{
	int64_t wait_ms = relmq__args_number(a->args, "--wait", RELMQ__ADOPT_WAIT_MS), sent = INT64_MAX, unsent = 0;
	const char *digest = relmq__adopt_row_digest_sql(a), *first = "";
	const char *is_sent = relmq__adopt_if_ours(a, relmq__adopt_text(a, "NOT (%s)", a->says_unsent));

	for (int64_t end_ms = relmq__now_ms() + wait_ms, began_ms = 0; wait_ms > 0 && began_ms < end_ms;) {
		began_ms = relmq__now_ms();
		int64_t now_unsent = relmq__adopt_count(a, relmq__adopt_if_ours(a, a->says_unsent));
		int64_t now_sent = relmq__adopt_count(a, is_sent);

		bool job_runs = now_sent > sent || now_unsent < unsent;
		if (!job_runs && *first != '\0')
			job_runs = !relmq__adopt_has_row(
			    a, relmq__adopt_text(a, "%s AND %s = %s:text", a->unsent, digest, first));
		if (job_runs)
			relmq__adopt_refuse(a,
			    "another job still sends rows of %s, which would go twice: stop it, and repeat the command",
			    a->name);
		if (!relmq__adopt_ok(a))
			return;

		first = relmq__adopt_value(
		    a, "SELECT %s FROM %s AS NEW WHERE %s ORDER BY %s LIMIT 1", digest, a->table, a->unsent, a->order);
		if (sent == INT64_MAX)
			relmq__adopt_say(a, "watching whether the old job has stopped");
		sent = now_sent;
		unsent = now_unsent;
		relmq__adopt_pause(began_ms);
	}
}

static const char *assignments(relmq__adoption *a)
{
	const relmq__old_column *key = a->roles[RELMQ__AS_KEY] != NULL ? a->roles[RELMQ__AS_KEY] : a->row_id;
	const char *const columns[][2] = {
		{ "command", relmq__adopt_command(a) },
		{ "row_id", a->row_id->sql },
		{ "row_index", a->row_id->index },
		{ "row_key",
		    relmq__adopt_text(
		        a, "IF(OCTET_LENGTH(%s) > 0, CRC32(%s), CRC32(%s))", key->sql, key->sql, a->row_id->sql) },
		{ "row_order", a->order },
		{ "unsent", a->unsent },
		{ "payload", a->roles[RELMQ__AS_PAYLOAD]->sql },
		{ "message", relmq__adopt_text(a, "%s,\n  %s", a->values, relmq__adopt_state(a, a->fault)) },
		{ "mark", a->set_sent },
		{ "unknown_status", a->unknown },
	};

	relmq__buf b = { 0 };
	for (size_t i = 0; i < sizeof(columns) / sizeof(columns[0]); i++)
		if (columns[i][1] != NULL)
			relmq__sql_addf(&b, ", %s = %s:text", columns[i][0], columns[i][1]);
	return relmq__adopt_keep(a, &b);
}

void relmq__adopt_start_reading(relmq__adoption *a)
{
	if (!a->is_read)
		watch_for_old_job(a);

	const char *tables = relmq__adopt_value(a,
	    "SELECT JSON_ARRAYAGG(CRC32(TABLE_NAME)) FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s:text",
	    a->schema_name);

	relmq__adopt_run(a, "START TRANSACTION");
	const char *highest = kept(a, "highest_taken", true, " FOR UPDATE"), *up_to = kept(a, "reused_up_to", true, "");
	if (*highest == '\0')
		highest = relmq__adopt_stored_taken(a, a->id);
	const char *history = *highest == '\0' ? ""
	                                       : relmq__adopt_text(a, ", highest_taken = %s:text, reused_up_to = %s",
	                                             highest, *up_to != '\0' ? up_to : "NULL");

	delete_mapping(a);
	relmq__adopt_run(a,
	    "INSERT INTO relmq_adoption SET in_database = %s, name = %s:text, home = DATABASE(), known_tables = %s:text,"
	    " expected_at = NOW(6) + INTERVAL 10 SECOND%s%s",
	    a->beside_outbox ? RELMQ__SQL_BESIDE_OUTBOX : relmq__adopt_text(a, "%s:text", a->schema_name),
	    a->table_name, tables, assignments(a), history);
	a->err.code = relmq__db_finish(&a->db, a->err.code, &a->err);

	if (relmq__adopt_number(a, "SELECT COUNT(*) = 0 " LIVE_RELAYS) == 1)
		relmq__adopt_say(a, "no relay runs: the rows wait until one starts");
}
