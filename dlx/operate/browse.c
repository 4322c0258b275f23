/* dlx/operate/browse.c - turns a search into groups and a page, or into one opened message; reads the record's
 * messages. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "dlx/operate/catalog.h"
#include "dlx/operate/edit.h"
#include "dlx/table/parked_json.h"

enum { GROUPS_MAX = 1000, OLD_MS = 5000 };

static void set_text(char *out, size_t size, const relmq__found *m, relmq__found_part part)
{
	const char *text = m->parts[part].bytes;
	(void) snprintf(out, size, "%.*s", (int) relmq__utf8_cut(text, m->parts[part].len, size - 1), text);
}

static void set_entry(relmq__parked_entry *e, const char *queue, const relmq__found *m)
{
	int64_t age_s = (int64_t) time(NULL) - m->written_s;
	*e = (relmq__parked_entry){ m->handle, queue, .attempts = m->attempts, .age_s = relmq__max(age_s, 0),
		.size = m->size, .in_table = (m->handle & RELMQ__NO_ROW) == 0 };
	if (m->written_s < 0)
		e->age_s = -1;

	set_text(e->id, sizeof(e->id), m, RELMQ__FOUND_ID);
	set_text(e->key, sizeof(e->key), m, RELMQ__FOUND_KEY);
	set_text(e->type, sizeof(e->type), m, RELMQ__FOUND_TYPE);
	set_text(e->reason, sizeof(e->reason), m, RELMQ__FOUND_REASON);
}

/* --- groups and a page ------------------------------------------------------------------------ */

typedef struct tally {
	relmq__browse *browse;
	size_t count;
	relmq__parked_group groups[GROUPS_MAX];
	bool has_final_name[GROUPS_MAX]; /* the pattern, which need not be made again for each message */
} tally;

static void count_one(void *arg, const char *queue, const relmq__found *m)
{
	tally *t = arg;
	relmq__browse *b = t->browse;

	relmq__parked_group *g = t->groups;
	while (g < t->groups + t->count && (g->group != m->group || g->queue != queue))
		g++;
	if (g == t->groups + t->count && t->count < GROUPS_MAX)
		t->groups[t->count++] = (relmq__parked_group){ .group = m->group, .queue = queue };

	if (g < t->groups + t->count) {
		const char *reason = m->parts[RELMQ__FOUND_REASON].bytes;
		bool *has_final_name = &t->has_final_name[g - t->groups];
		if (!*has_final_name && strcmp(g->reason, reason) != 0) {
			const relmq__pattern pattern = relmq__pattern_of(reason);
			relmq__pattern_name_group(g->reason, g->count == 0, reason, &pattern);
			*has_final_name = g->count > 0;
		}
		g->count++;
	}
	b->ungrouped++;

	if (b->group != 0 && b->group != m->group)
		return;
	if (b->count >= b->offset && b->entry_count < RELMQ__BROWSE_ENTRIES)
		set_entry(&b->entries[b->entry_count++], queue, m);
	b->count++;
}

static int largest_first(const void *a, const void *b)
{
	const relmq__parked_group *x = a, *y = b;
	if (x->count != y->count)
		return x->count < y->count ? 1 : -1;
	return strcmp(x->reason, y->reason);
}

relmq_code relmq__catalog_browse(relmq__catalog *c, relmq__db *db, relmq__browse *b, relmq__error *err)
{
	tally *t = calloc(1, sizeof(*t));
	if (t == NULL)
		return relmq__fail_nomem(err);

	t->browse = b;
	b->group_count = b->entry_count = 0;
	b->count = b->ungrouped = 0;

	relmq__search s = { .queue = b->queue, .text = b->search, .found = count_one, .arg = t };
	relmq_code code = relmq__catalog_search(c, db, &s, err);

	qsort(t->groups, t->count, sizeof(t->groups[0]), largest_first);
	for (; b->group_count < t->count && b->group_count < RELMQ__BROWSE_GROUPS; b->group_count++) {
		b->groups[b->group_count] = t->groups[b->group_count];
		b->ungrouped -= t->groups[b->group_count].count;
	}

	(void) relmq__fit_text(b->note, sizeof(b->note), "%s", s.note);
	if (s.note[0] == '\0' && s.age_ms >= OLD_MS)
		(void) snprintf(b->note, sizeof(b->note),
		    "a long parking queue is shown as it was %lld s ago, because it is slow to read",
		    (long long) s.age_ms / 1000);

	free(t);
	return code;
}

/* --- one message ------------------------------------------------------------------------------ */

static void open_first(void *arg, const char *queue, const relmq__found *m)
{
	relmq__opened *o = arg;
	relmq__buf *const parts[] = { &o->body, &o->properties, &o->headers };
	if (o->entry.handle != 0)
		return;
	set_entry(&o->entry, queue, m);
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		relmq__buf_add(parts[i], m->parts[RELMQ__FOUND_BODY + i].bytes, m->parts[RELMQ__FOUND_BODY + i].len);
}

relmq_code relmq__catalog_open(relmq__catalog *c, relmq__db *db, const char *queue, uint64_t handle, const char *msg_id,
    relmq__opened *out, relmq__error *err)
{
	relmq__search s = { .queue = queue, .handles = &handle, .whole = true, .found = open_first, .arg = out };
	*out = (relmq__opened){ 0 };
	if (handle != 0)
		s.handle_count = 1;
	else
		s.msg_id = msg_id != NULL ? msg_id : "";

	relmq_code code = relmq__catalog_search(c, db, &s, err);
	const char *absent = handle != 0 ? "the message is not parked any more" : "no parked message has this id";
	if (code == RELMQ_OK && out->entry.handle == 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s", s.note[0] != '\0' ? s.note : absent);
	bool failed = out->body.failed || out->properties.failed || out->headers.failed;
	return failed ? relmq__fail_nomem(err) : code;
}

void relmq__opened_free(relmq__opened *o)
{
	relmq__buf_free(&o->properties);
	relmq__buf_free(&o->headers);
	relmq__buf_free(&o->body);
}

relmq_code relmq__edit_line(relmq__buf *line, const relmq__action *a, const char *source, relmq__error *err)
{
	char why[200];
	const char *queue;
	relmq__buf what = { 0 };

	relmq__msg *msg = relmq__parked_from_json(line->data, line->len, &queue, why, sizeof(why));
	if (msg == NULL)
		return why[0] != '\0' ? relmq__fail(err, RELMQ_EINVAL, 0, "%s", why) : relmq__fail_nomem(err);

	relmq_code code =
	    relmq__edit_apply(&(relmq__edit){ a, source, .force = "a replay with --force" }, msg, &what, err);
	relmq__buf_reset(line);
	relmq__parked_to_json(line, msg, "");

	relmq__buf_free(&what);
	relmq__msg_free(msg);
	return line->failed ? relmq__fail_nomem(err) : code;
}

/* --- the record ------------------------------------------------------------------------------- */

relmq_code relmq__touched_each(relmq__db *db, uint64_t action_id, size_t limit,
    void (*fn)(void *arg, const relmq__touched *t), void *arg, relmq__error *err)
{
	char why[200];
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;
	relmq__sql_addf(&sql,
	    "SELECT COALESCE(msg_id, ''), message, new_body FROM message_action FORCE INDEX (action_id)"
	    " WHERE action_id = %llu ORDER BY id LIMIT %zu",
	    (unsigned long long) action_id, limit);

	relmq_code code = relmq__db_stream(db, &sql, &res, err);
	relmq__buf_free(&sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;) {
		const unsigned long *lengths = mysql_fetch_lengths(res);
		const char *queue;
		relmq__touched t = { row[0], lengths[0], row[1], row[2], lengths[1], lengths[2] };
		relmq__msg *msg =
		    row[1] != NULL ? relmq__parked_from_json(row[1], lengths[1], &queue, why, sizeof(why)) : NULL;
		if (msg != NULL) { /* else the recorded line is shown as it is */
			t.before = msg->body.len > 0 ? msg->body.bytes : "";
			t.before_len = msg->body.len;
		}

		fn(arg, &t);
		relmq__msg_free(msg);
	}

	return relmq__db_end(db, res, err);
}
