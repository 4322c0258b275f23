/* admin/messages/outbox/show.c - `relmq outbox show`: all columns of one row, and the start of its payload. `--payload`
 * writes only the payload, whole and unchanged. */
#include <stdlib.h>
#include <string.h>

#include "admin/lookup/where.h"
#include "admin/messages/outbox/outbox.h"
#include "base/cell.h"
#include "base/utf8.h"
#include "outbox/columns.h"
#include "program/program.h"
#include "program/table.h"
#include "json/write.h"

enum { PREVIEW_BYTES = 1024, SHOW_ROWS = 100 };

/* The fields are the table's columns, with held_by after the attempts. The payload's column gives its length, and
 * one more field its first bytes. */
enum { HELD_BY_AT = RELMQ__OUTBOX_COLUMN_retry_count + 1, PAYLOAD_BYTES = RELMQ__OUTBOX_COLUMN_COUNT, PAYLOAD };
static_assert(RELMQ__OUTBOX_COLUMN_payload == RELMQ__OUTBOX_COLUMN_COUNT - 1, "the payload is the last column");

static const relmq__outbox_column *field(int i)
{
	static const relmq__outbox_column held_by = { .label = "held_by", .kind = RELMQ__COLUMN_NUMBER };
	return i == HELD_BY_AT ? &held_by : &relmq__outbox_columns[i < HELD_BY_AT ? i : i - 1];
}

/* The preview's length without a last UTF-8 character that the cut at PREVIEW_BYTES has split. */
static size_t preview_len(const char *bytes, size_t len, bool cut)
{
	size_t n = len;
	while (cut && n > 0 && len - n < 3 && !relmq__utf8_ok(bytes, n))
		n--;
	return relmq__utf8_ok(bytes, n) ? n : len;
}

static void print_text(MYSQL_ROW row, const unsigned long *lengths)
{
	static const relmq__table_column layout[] = { { "", 15, .whole = true }, { "", .open = true }, { 0 } };
	relmq__table t = { stdout, layout, .narrow = true };

	for (int i = 0; i < PAYLOAD_BYTES; i++) {
		const char *text = row[i] != NULL ? row[i] : "-";
		size_t len = row[i] != NULL ? lengths[i] : 1;
		if (field(i)->kind == RELMQ__COLUMN_STATUS) {
			text = relmq__outbox_state_of(text);
			len = strlen(text);
		}
		relmq__table_text(&t, field(i)->label);
		relmq__cell_print_whole(stdout, text, len);
		(void) printf("\n");
	}

	bool cut = strtoull(row[PAYLOAD_BYTES], NULL, 10) > PREVIEW_BYTES;
	size_t n = preview_len(row[PAYLOAD], lengths[PAYLOAD], cut);
	relmq__table_text(&t, "payload");
	(void) printf("%s bytes%s%s\n", row[PAYLOAD_BYTES], relmq__cell_is_text(row[PAYLOAD], n) ? "" : ", in hex",
	    cut ? ", its beginning (--payload writes all of it):" : "");
	relmq__cell_print_body(stdout, row[PAYLOAD], n);
}

static bool print_json(MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__buf b = { 0 };

	relmq__json_object(&b, NULL);
	for (int i = 0; i < PAYLOAD; i++) {
		const relmq__outbox_column *f = field(i);
		if (f->kind == RELMQ__COLUMN_NUMBER || f->kind == RELMQ__COLUMN_JSON || i == PAYLOAD_BYTES)
			relmq__json_rawn(&b, f->label, row[i], lengths[i]);
		else if (f->kind == RELMQ__COLUMN_STATUS)
			relmq__json_string(&b, f->label, relmq__outbox_state_of(row[i]));
		else
			relmq__json_idn(&b, f->label, row[i], lengths[i]);
	}

	bool cut = strtoull(row[PAYLOAD_BYTES], NULL, 10) > PREVIEW_BYTES;
	size_t n = preview_len(row[PAYLOAD], lengths[PAYLOAD], cut);
	bool text = relmq__utf8_ok(row[PAYLOAD], n);
	relmq__json_stringn(&b, "payload_text", text ? row[PAYLOAD] : NULL, n);
	if (!text)
		relmq__json_hex(&b, "payload_hex", row[PAYLOAD], n);
	relmq__json_bool(&b, "payload_cut", cut);

	relmq__json_end_object(&b);
	return relmq__json_put(&b, stdout);
}

static void add_columns(relmq__buf *sql, bool ordered)
{
	for (int i = 0; i < PAYLOAD_BYTES; i++) {
		if (i == HELD_BY_AT)
			relmq__buf_adds(sql, ordered ? RELMQ__HOLDER("TRUE") ", " : "NULL, ");
		else if (field(i)->kind == RELMQ__COLUMN_TIME) /* the audit dates SENT rows in next_retry_at */
			relmq__sql_addf(sql,
			    "DATE_FORMAT(IF(%d AND o.status = " RELMQ__SQL_SENT ", NULL, o.%s), %s:text), ",
			    strcmp(field(i)->name, "next_retry_at") == 0, field(i)->name, "%Y-%m-%dT%H:%i:%s.%fZ");
		else
			relmq__buf_addf(sql, "o.%s, ", field(i)->name);
	}

	relmq__buf_addf(sql, "OCTET_LENGTH(o.payload), LEFT(o.payload, %d)", PREVIEW_BYTES);
}

static int print_rows(MYSQL_RES *res, bool json)
{
	bool ok = true;
	int count = 0;
	for (MYSQL_ROW row; ok && (row = mysql_fetch_row(res)) != NULL; count++) {
		if (json) {
			ok = print_json(row, mysql_fetch_lengths(res));
			continue;
		}
		if (count > 0)
			(void) printf("\n");
		print_text(row, mysql_fetch_lengths(res));
	}
	return ok ? RELMQ__EXIT_OK : relmq__program_fail("outbox show: out of memory");
}

static int print_payload(MYSQL_RES *res)
{
	if (mysql_num_rows(res) > 1)
		return relmq__program_fail("several rows have this msg_id: name one by its row id");
	MYSQL_ROW row = mysql_fetch_row(res);
	(void) fwrite(row[0], 1, mysql_fetch_lengths(res)[0], stdout);
	return RELMQ__EXIT_OK;
}

int relmq__outbox_show(relmq__db *db, const relmq__outbox_request *r)
{
	char name[300];
	relmq__error err = {};
	relmq__buf columns = { 0 };
	MYSQL_RES *res = NULL;
	int status;

	if (r->payload)
		relmq__buf_adds(&columns, "o.payload");
	else
		add_columns(&columns, r->settings->publisher.ordering != RELMQ__ORDER_NONE);
	relmq__outbox_name(&r->refs[0], name, sizeof(name));

	if (columns.failed)
		status = relmq__program_fail("outbox show: out of memory");
	else if (relmq__outbox_named(db, &r->refs[0], columns.data, r->payload ? 2 : SHOW_ROWS, &res, &err) != RELMQ_OK)
		status = relmq__program_fail("outbox show: %s", err.text);
	else if (mysql_num_rows(res) == 0)
		status = relmq__program_fail("no %s: it was sent and deleted, or never was", name);
	else
		status = r->payload ? print_payload(res) : print_rows(res, r->json);

	mysql_free_result(res);
	relmq__buf_free(&columns);
	return status;
}
