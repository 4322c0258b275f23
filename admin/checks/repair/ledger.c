/* admin/checks/repair/ledger.c - the table message_repair. A check's name has only a-z, 0-9, - and _. */
#include <stdio.h>

#include "admin/checks/repair/parts.h"
#include "admin/checks/repair/repair.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/purger.h"
#include "db/times.h"
#include "records/queues/retention.h"

enum { BATCH = 500 }; /* rows of one statement */

static void add_digest(relmq__buf *sql, relmq__check_value key)
{
	unsigned char digest[RELMQ__DIGEST_SIZE];
	if (relmq__digest(digest, &(relmq__part){ key.bytes, key.len }, 1))
		relmq__sql_bytes(sql, digest, sizeof(digest));
	else
		sql->failed = true;
}

relmq_code relmq__ledger_read(relmq__repairer *r, relmq__check_value key, relmq__repair_entry *out, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	*out = (relmq__repair_entry){ 0 };

	relmq__buf_reset(&r->sql);
	relmq__sql_addf(&r->sql,
	    "SELECT repair_id, original_id, earlier_ids, queue, %s, closed_at FROM message_repair"
	    " WHERE name = %s:text AND key_digest = ",
	    RELMQ__EPOCH_US("written_at"), r->result->check->name);
	add_digest(&r->sql, key);
	relmq__buf_adds(&r->sql, " FOR UPDATE");

	relmq_code code = relmq__db_ask(r->db, &r->sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL) {
		(void) snprintf(out->id, sizeof(out->id), "%s", row[0]);
		(void) snprintf(out->original, sizeof(out->original), "%s", row[1]);
		(void) snprintf(out->earlier, sizeof(out->earlier), "%s", row[2]);
		(void) snprintf(out->queue, sizeof(out->queue), "%s", row[3]);
		out->written_us = relmq__field_number(row[4]);
		out->closed = row[5] != NULL;
	}

	mysql_free_result(res);
	return code;
}

relmq_code relmq__ledger_others(
    relmq__repairer *r, const relmq__repair_entry *entry, MYSQL_RES **out, relmq__error *err)
{
	return relmq__db_askf(r->db, out, err,
	    "SELECT name, repair_id, closed_at FROM message_repair FORCE INDEX (original) WHERE name <> %s:text"
	    " AND original_id = %s:bytes AND queue = %s:bytes ORDER BY closed_at LIMIT %d FOR UPDATE",
	    r->result->check->name, entry->original, entry->queue, BATCH);
}

relmq_code relmq__ledger_write(
    relmq__repairer *r, relmq__check_value key, const relmq__repair_entry *entry, relmq__error *err)
{
	relmq__buf_reset(&r->sql);
	relmq__sql_addf(&r->sql,
	    "REPLACE INTO message_repair (name, key_digest, check_key, repair_id, original_id, earlier_ids, queue,"
	    " written_at, seen_at) VALUES (%s:text,",
	    r->result->check->name);
	add_digest(&r->sql, key);
	relmq__sql_addf(&r->sql, ",%.*s:bytes,%s:bytes,%s:bytes,%s:bytes,%s:bytes,UTC_TIMESTAMP(6),UTC_TIMESTAMP(6))",
	    RELMQ__BYTES(key), entry->id, entry->original, entry->earlier, entry->queue);
	return relmq__db_run(r->db, &r->sql, NULL, err);
}

/* --- closing ------------------------------------------------------------------------------ */

static relmq_code mark_batch(relmq__repairer *r, size_t *count, relmq__error *err)
{
	relmq__buf_reset(&r->sql);
	relmq__sql_addf(&r->sql,
	    "UPDATE message_repair FORCE INDEX (PRIMARY) SET seen_at = " RELMQ__MOMENT
	    " WHERE name = %s:text AND key_digest IN (",
	    (long long) r->result->started_us, r->result->check->name);

	for (*count = 0; *count < BATCH; ++*count) {
		const relmq__check_finding *f = NULL;
		relmq_code code = relmq__check_findings_next(r->result->findings, &f, err);
		if (code != RELMQ_OK)
			return code;
		if (f == NULL)
			break;
		relmq__buf_adds(&r->sql, *count > 0 ? "," : "");
		add_digest(&r->sql, f->key);
	}

	relmq__buf_adds(&r->sql, ")");
	return *count > 0 ? relmq__db_run(r->db, &r->sql, NULL, err) : RELMQ_OK;
}

static relmq_code close_unseen(relmq__repairer *r, relmq__error *err)
{
	relmq_code code = relmq__check_findings_rewind(r->result->findings, err);
	for (size_t count = BATCH; code == RELMQ_OK && count == BATCH;)
		code = mark_batch(r, &count, err);

	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("repair.marked");
	return relmq__db_in_pages(r->db, RELMQ__PAGES_ALL, err,
	    "UPDATE message_repair SET closed_at = UTC_TIMESTAMP(6) WHERE name = %s:text AND closed_at IS NULL"
	    " AND seen_at < " RELMQ__MOMENT,
	    r->result->check->name, (long long) r->result->started_us);
}

relmq_code relmq__repairs_close(relmq__db *db, const char *check, const char *key, uint64_t *changed, relmq__error *err)
{
	return relmq__db_runf(db, changed, err,
	    "UPDATE message_repair SET closed_at = UTC_TIMESTAMP(6) WHERE name = %s:bytes AND closed_at IS NULL"
	    " AND (%d OR check_key = %s:bytes)",
	    check, key == NULL, key != NULL ? key : "");
}

/* A closed row stays for the longest inbox_retention, as long as a copy of its repair may still arrive. */
relmq_code relmq__ledger_close(relmq__repairer *r, relmq__error *err)
{
	const char *name = r->result->check->name;
	int64_t any = 0, retention_ms = r->settings->consumer.inbox_retention_ms;

	relmq_code code = relmq__db_number(r->db, 0, &any, err,
	    "SELECT 1 FROM message_repair WHERE name = %s:text AND closed_at IS NULL LIMIT 1", name);
	if (code == RELMQ_OK && any != 0)
		code = close_unseen(r, err);

	relmq__retention kept = { 0 };
	if (code == RELMQ_OK)
		code = relmq__retention_read(r->db, r->settings, "", &kept, err);
	if (code != RELMQ_OK || retention_ms == 0 || kept.others_ms == INT64_MAX)
		return code;

	retention_ms = relmq__max(kept.others_ms, retention_ms);
	return relmq__db_in_pages(r->db, RELMQ__PAGES_ALL, err,
	    "DELETE FROM message_repair WHERE name = %s:text AND closed_at < " RELMQ__MOMENT, name,
	    (long long) (r->result->started_us - retention_ms * 1000));
}
