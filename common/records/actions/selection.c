/* records/actions/selection.c - sums up the chosen messages, and reads which ones other actions have touched. */
#include "records/actions/selection.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "db/literal.h"
#include "records/actions/action_table.h"
#include "schema/migrate.h"

#define FROM_TOUCHED " FROM message_action FORCE INDEX (subject) WHERE " RELMQ__SQL_IS_TOUCHED " AND subject = %s:bytes"

relmq_code relmq__selection_last_touch(relmq__db *db, const char *subject, uint64_t *last_touch, relmq__error *err)
{
	int64_t id = 0;
	bool has = false;
	relmq_code code = relmq__schema_has(db, "message_action", "id", &has, err);
	if (has)
		code = relmq__db_number(db, 0, &id, err, "SELECT id" FROM_TOUCHED " ORDER BY id DESC LIMIT 1", subject);
	*last_touch = (uint64_t) id;
	return code;
}

static relmq_code read_touched(relmq__selection *f, relmq__db *db, const char *subject, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;
	relmq__sql_addf(
	    &sql, "SELECT COALESCE(msg_id, '')" FROM_TOUCHED " AND id > %" PRIu64, subject, f->shown.last_touch);

	bool room = relmq__idset_init(&f->touched, 0);
	relmq_code code = room ? relmq__db_stream(db, &sql, &res, err) : relmq__fail_nomem(err);
	relmq__buf_free(&sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		room = room && relmq__idset_add(&f->touched, relmq__hash(row[0], strlen(row[0])));
	code = relmq__db_end(db, res, err);
	return code == RELMQ_OK && !room ? relmq__fail_nomem(err) : code;
}

relmq_code relmq__selection_open(relmq__selection *f, relmq__db *db, const char *subject, relmq__preview *preview,
    const char *text, relmq__error *err)
{
	*f = (relmq__selection){ .preview = preview };
	if (preview != NULL) {
		*preview = (relmq__preview){ 0 };
		return relmq__selection_last_touch(db, subject, &f->found.last_touch, err);
	}

	uint64_t *const parts[] = { &f->shown.count, &f->shown.sum, &f->shown.last_row, &f->shown.last_touch };
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]) && text != NULL; i++) {
		char *end;
		*parts[i] = strtoull(text, &end, 10);
		text = *end == '.' ? end + 1 : NULL;
	}

	if (text == NULL || f->shown.count == 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "the action has had no preview");
	return read_touched(f, db, subject, err);
}

static void copy_text(char out[256], const char *text)
{
	(void) snprintf(out, 256, "%.*s", (int) relmq__utf8_cut(text, strlen(text), 255), text);
}

bool relmq__selection_offer(relmq__selection *f, relmq__chosen c, const char *msg_id, const char *line)
{
	relmq__preview *p = f->preview;
	uint64_t row = (c.handle & RELMQ__NO_ROW) == 0 ? c.handle : 0;
	uint64_t id_hash = relmq__hash(msg_id, strlen(msg_id));

	if (f->found.count == RELMQ__SELECTION_MAX)
		return false;
	if (p == NULL &&
	    (f->found.count == f->shown.count || row > f->shown.last_row || relmq__idset_has(&f->touched, id_hash)))
		return false;

	/* The checksum covers more than the row id, which may be another message's after a restore. Each term is mixed
	 * before it is added, or rows 1 and 4 would give the same sum as rows 2 and 3. */
	uint64_t mixed = (c.handle + c.born_us + id_hash) * UINT64_C(0x9e3779b97f4a7c15);
	f->found.sum += (mixed ^ mixed >> 29) * UINT64_C(0xbf58476d1ce4e5b9);
	f->found.count++;
	f->found.last_row = relmq__max(row, f->found.last_row);

	if (p == NULL) {
		relmq__buf_add(&f->chosen, &c, sizeof(c));
	} else if (p->line_count < RELMQ__PREVIEW_LINES) {
		copy_text(p->lines[p->line_count].msg_id, msg_id);
		copy_text(p->lines[p->line_count++].text, line);
	}
	return true;
}

relmq_code relmq__selection_close(relmq__selection *f, relmq__error *err)
{
	relmq__preview *p = f->preview;

	if (f->chosen.failed)
		return relmq__fail_nomem(err);
	if (p == NULL && (f->found.count != f->shown.count || f->found.sum != f->shown.sum))
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "nothing was done: what the preview showed has changed, or somebody else was first; look again");
	if (p == NULL)
		return RELMQ_OK;

	p->count = f->found.count;
	(void) snprintf(p->seal, sizeof(p->seal), "%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".%" PRIu64 ".", p->count,
	    f->found.sum, f->found.last_row, f->found.last_touch);
	if (p->count > 0)
		return RELMQ_OK;
	return relmq__fail(
	    err, RELMQ_EINVAL, 0, "%s", p->warning[0] != '\0' ? p->warning : "no message matches any more");
}

void relmq__selection_free(relmq__selection *f)
{
	relmq__idset_free(&f->touched);
	relmq__buf_free(&f->chosen);
}

void relmq__selection_describe(relmq__buf *out, const relmq__action *a)
{
	const bool waits = relmq__action_is_on_waiting(a->kind);
	const bool has_search = a->search != NULL && a->search[0] != '\0';
	const struct {
		const char *words, *value;
	} filters[] = {
		{ "with the id", a->msg_id },
		{ "with the key", a->key },
		{ "with the reason", a->group != 0 ? a->pattern : NULL },
		{ waits ? "whose reason contains" : "whose id, key, type, reason or body contains",
		    has_search ? a->search : NULL },
		{ "for exchange", a->exchange },
		{ "with routing key", a->routing_key },
	};

	const char *separator = " ";
	for (size_t i = 0; a->item_count == 0 && i < sizeof(filters) / sizeof(filters[0]); i++) {
		if (filters[i].value == NULL)
			continue;
		relmq__buf_addf(out, "%s%s \"%s\"", separator, filters[i].words, filters[i].value);
		separator = ", ";
	}
}
