/* dlx/operate/key_turns.c - keeps the dead letters in the order of their keys, and finds them by their ids. */
#include "dlx/operate/key_turns.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/hash.h"
#include "db/times.h"
#include "records/waiting/failure_table.h"

typedef enum progress {
	AWAITED, /* the running walk may still offer it */
	HELD,    /* the running walk has held it back */
	GONE     /* it is replayed, or is not among the chosen messages */
} progress;

typedef struct letter {
	int64_t parked_us;
	size_t first;      /* the index of its key's earliest letter */
	size_t first_open; /* only in that letter: the index of the key's earliest one that is not GONE */
	progress progress;
} letter;

typedef struct entry {
	uint64_t id_hash;
	size_t letter;
} entry;

static uint64_t hash_id(const char *queue, const char *id, size_t id_len)
{
	const uint64_t both[] = { relmq__hash(queue, strlen(queue)), relmq__hash(id, id_len) };
	return relmq__hash(both, sizeof(both));
}

static int by_id_hash(const void *a, const void *b)
{
	uint64_t x = ((const entry *) a)->id_hash, y = ((const entry *) b)->id_hash;
	return (x > y) - (x < y);
}

static letter *find(const relmq__key_turns *t, const char *queue, const char *id)
{
	const entry wanted = { .id_hash = hash_id(queue, id, strlen(id)) };
	if (t->by_id.len == 0)
		return NULL;

	const entry *found = bsearch(&wanted, t->by_id.data, t->by_id.len / sizeof(entry), sizeof(entry), by_id_hash);
	return found != NULL ? (letter *) (void *) t->letters.data + found->letter : NULL;
}

relmq_code relmq__key_turns_read(relmq__key_turns *t, relmq__db *db, const char *queue, relmq__error *err)
{
	enum { ID, ORDER_HASH, PARKED_US };
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT msg_id, order_hash, " RELMQ__TIMESTAMP_US(
	        "parked_at") " FROM message_failure FORCE INDEX (state)"
	                     " WHERE queue = %s:bytes AND state = " RELMQ__SQL_FAILURE_PARKED
	                     " AND order_hash IS NOT NULL ORDER BY order_hash, parked_at",
	    queue);
	if (code != RELMQ_OK)
		return code;

	const char *key = "";
	size_t first = 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		const entry e = { hash_id(queue, row[ID], mysql_fetch_lengths(rows)[ID]),
			t->letters.len / sizeof(letter) };
		if (strcmp(key, row[ORDER_HASH]) != 0)
			first = e.letter;
		key = row[ORDER_HASH];

		const letter l = { relmq__field_number(row[PARKED_US]), first, first, AWAITED };
		relmq__buf_add(&t->letters, &l, sizeof(l));
		relmq__buf_add(&t->by_id, &e, sizeof(e));
	}
	mysql_free_result(rows);

	if (t->letters.failed || t->by_id.failed) {
		relmq__key_turns_free(t);
		return relmq__fail_nomem(err);
	}
	if (t->by_id.len > 0)
		qsort(t->by_id.data, t->by_id.len / sizeof(entry), sizeof(entry), by_id_hash);
	return RELMQ_OK;
}

/* Messages that were parked in the same microsecond keep the order in which they lie. */
bool relmq__key_turns_take(relmq__key_turns *t, const char *queue, const char *id)
{
	letter *all = (void *) t->letters.data, *own = find(t, queue, id);
	if (own == NULL || own->progress == GONE)
		return true;

	size_t *open = &all[own->first].first_open;
	while (all[*open].progress == GONE)
		++*open;

	own->progress = all[*open].parked_us < own->parked_us ? HELD : GONE;
	return own->progress == GONE;
}

bool relmq__key_turns_was_held(const relmq__key_turns *t, const char *queue, const char *id)
{
	const letter *own = find(t, queue, id);
	return own != NULL && own->progress != GONE;
}

/* A letter that the walk has not offered will not come. So each walk replays or gives up the earliest open letter of
 * each key, and the walks end. */
bool relmq__key_turns_need_walk(relmq__key_turns *t)
{
	letter *all = (void *) t->letters.data;
	bool any_is_held = false;

	for (size_t i = 0; i < t->letters.len / sizeof(letter); i++) {
		any_is_held = any_is_held || all[i].progress == HELD;
		all[i].progress = all[i].progress == HELD ? AWAITED : GONE;
	}
	return any_is_held;
}

void relmq__key_turns_free(relmq__key_turns *t)
{
	relmq__buf_free(&t->letters);
	relmq__buf_free(&t->by_id);
}
