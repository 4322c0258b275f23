/* publisher/reader/reused.c - notices that an adopted table gives its row ids again, where message ids are made of
 * them. Inboxes would drop the new messages as duplicates. README.md has the reasons. */
#include <stdlib.h>
#include <string.h>

#include "publisher/reader/parts.h"

bool relmq__reader_ids_are_row_ids(const relmq__adopted *adopted)
{
	const char *end = strstr(adopted->message, RELMQ__AFTER_MSG_ID);
	size_t len = strlen(adopted->row_id);
	bool any = false;

	if (end == NULL)
		return false;

	for (const char *at = strstr(adopted->message, "NEW.`"); at != NULL && at < end;
	     at = strstr(at + len, "NEW.`")) {
		if (strncmp(at, adopted->row_id, len) != 0)
			return false;
		any = true;
	}
	return any;
}

void relmq__taken_ids_add(relmq__taken_ids *ids, relmq__taken_row row)
{
	size_t at = 0;

	while (at < ids->count && ids->rows[at].id > row.id)
		at++;
	if (at == RELMQ__HIGHEST_ROWS)
		return;

	if (at == ids->count || ids->rows[at].id != row.id) {
		if (ids->count < RELMQ__HIGHEST_ROWS)
			ids->count++;
		memmove(&ids->rows[at + 1], &ids->rows[at], (ids->count - 1 - at) * sizeof(row));
	}
	ids->rows[at] = row;
}

relmq_code relmq__taken_ids_read(relmq__db *db, const relmq__adopted *adopted, relmq__taken_ids *ids, relmq__error *err)
{
	MYSQL_RES *res;

	*ids = (relmq__taken_ids){ 0 };
	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT a.reused_up_to, j.id, j.sum FROM relmq_adoption a, JSON_TABLE(a.highest_taken, '$[*]'"
	    " COLUMNS (id BIGINT PATH '$[0]', sum BIGINT PATH '$[1]')) j WHERE a.id = %s",
	    adopted->id);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		ids->reused = row[0] != NULL;
		ids->reused_up_to = relmq__field_number(row[0]);
		relmq__taken_ids_add(
		    ids, (relmq__taken_row){ relmq__field_number(row[1]), (uint32_t) relmq__field_number(row[2]) });
	}

	mysql_free_result(res);
	return code;
}

/* Looks at the rows that were taken, from the highest down. One that is unsent again with other contents is a new row.
 * One that is unchanged and not unsent shows that the table still has its history. *has_highest is set if the first is
 * in the table. */
static relmq_code compare_rows(relmq__db *db, const relmq__adopted *adopted, const relmq__taken_ids *ids,
    bool *has_highest, bool *is_new, relmq__error *err)
{
	enum { ID, CHECKSUM, UNSENT };
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	relmq__buf_addf(&sql, "SELECT %s, " RELMQ__ROW_CHECKSUM ", %s FROM %s AS NEW WHERE %s IN ", adopted->row_id,
	    adopted->row_key, adopted->payload, adopted->unsent, adopted->table, adopted->row_id);
	for (size_t i = 0; i < ids->count; i++)
		relmq__buf_addf(&sql, "%c%lld", i == 0 ? '(' : ',', (long long) ids->rows[i].id);
	relmq__buf_adds(&sql, ") ORDER BY 1 DESC");

	relmq_code code = relmq__db_ask(db, &sql, &res, err);

	const relmq__taken_row *taken = ids->rows;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		while (taken < ids->rows + ids->count - 1 && taken->id > relmq__field_number(row[ID]))
			taken++;

		bool unsent = relmq__field_number(row[UNSENT]) != 0;
		bool same = taken->checksum == relmq__field_number(row[CHECKSUM]);
		*has_highest = *has_highest || taken == ids->rows;
		*is_new = unsent && !same;
		if (unsent != same)
			break;
	}

	mysql_free_result(res);
	relmq__buf_free(&sql);
	return code;
}

/* A table without AUTO_INCREMENT gives INT64_MAX. MySQL would answer from a cache of up to a day. */
static relmq_code read_next_id(relmq__db *db, const relmq__adopted *adopted, int64_t *next, relmq__error *err)
{
	relmq_code code = db->is_mariadb
	    ? RELMQ_OK
	    : relmq__db_runf(db, NULL, err, "SET SESSION information_schema_stats_expiry = 0");

	if (code != RELMQ_OK)
		return code;
	return relmq__db_number(db, INT64_MAX, next, err,
	    "SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = %s:text AND TABLE_NAME = %s:text",
	    adopted->database, adopted->name);
}

relmq_code relmq__taken_ids_check(
    relmq__db *db, const relmq__adopted *adopted, relmq__taken_ids *ids, int64_t lowest, bool *stops, relmq__error *err)
{
	bool has_highest = false, is_new = false;
	int64_t next = INT64_MAX;

	*stops = ids->reused && lowest <= ids->reused_up_to;
	if (*stops || ids->count == 0 || lowest > ids->rows[0].id)
		return RELMQ_OK;

	relmq_code code = compare_rows(db, adopted, ids, &has_highest, &is_new, err);
	if (code == RELMQ_OK && !has_highest && !is_new)
		code = read_next_id(db, adopted, &next, err);
	if (code != RELMQ_OK || (!is_new && next > ids->rows[0].id))
		return code;

	*stops = ids->reused = true;
	ids->reused_up_to = ids->rows[0].id;
	return relmq__taken_ids_write(db, adopted, ids, err);
}
