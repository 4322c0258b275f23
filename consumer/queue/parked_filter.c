/* consumer/queue/parked_filter.c - a hash has two bits in one word, so a word can be replaced while others read it. */
#include "consumer/queue/parked_filter.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash.h"
#include "records/waiting/failure_table.h"

enum { READ_EARLY_MS = 25 }; /* one worker renews the filters while the others can still use them */

typedef struct bloom {
	uint64_t words[RELMQ__FILTER_WORDS];
	size_t count;
} bloom;

static uint64_t bits_of(uint64_t hash)
{
	return UINT64_C(1) << (hash >> 16 & 63) | UINT64_C(1) << (hash >> 24 & 63);
}

static void add(bloom *b, uint64_t hash)
{
	b->words[hash % RELMQ__FILTER_WORDS] |= bits_of(hash);
	b->count++;
}

static void store(_Atomic uint64_t *words, const bloom *b)
{
	for (size_t i = 0; i < RELMQ__FILTER_WORDS; i++)
		atomic_store(&words[i], b->count > RELMQ__FILTER_MAX ? UINT64_MAX : b->words[i]);
}

static bool matches(const _Atomic uint64_t *words, uint64_t hash)
{
	return (atomic_load(&words[hash % RELMQ__FILTER_WORDS]) & bits_of(hash)) == bits_of(hash);
}

bool relmq__parked_filter_begin_read(relmq__parked_filter *f, int64_t now_us)
{
	if (now_us / 1000 < atomic_load(&f->until_ms) - READ_EARLY_MS)
		return false;
	return !atomic_exchange(&f->is_being_read, true);
}

void relmq__parked_filter_fill(relmq__parked_filter *f, MYSQL_RES *rows, int64_t began_us)
{
	bloom ids = {}, keys = {};
	for (MYSQL_ROW row; rows != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		if (row[RELMQ__PARKED_ID] != NULL)
			add(&ids, relmq__hash(row[RELMQ__PARKED_ID], mysql_fetch_lengths(rows)[RELMQ__PARKED_ID]));
		else if (row[RELMQ__PARKED_ORDER_HASH] != NULL)
			add(&keys, strtoull(row[RELMQ__PARKED_ORDER_HASH], NULL, 10));
		else
			atomic_store(&f->last_drop_us, relmq__field_number(row[RELMQ__PARKED_LAST_DROP_US]));
	}

	/* A dropped id leaves the filter only now that last_drop_us covers its copies. And an added key stops matching
	 * by its time only when the words have it. */
	if (rows != NULL) {
		store(f->ids, &ids);
		store(f->keys, &keys);
		atomic_store(&f->read_us, began_us);
	}

	atomic_store(&f->until_ms, began_us / 1000 + RELMQ__PARKED_IDS_MS);
	atomic_store(&f->is_being_read, false);
}

bool relmq__parked_filter_is_current(const relmq__parked_filter *f, int64_t now_us)
{
	return now_us / 1000 < atomic_load(&f->until_ms);
}

bool relmq__parked_filter_has_id(const relmq__parked_filter *f, uint64_t id_hash)
{
	return matches(f->ids, id_hash);
}

bool relmq__parked_filter_has_key(const relmq__parked_filter *f, uint64_t order_hash)
{
	int64_t added_us = atomic_load(&f->added_us[order_hash % RELMQ__FILTER_WORDS]);
	if (added_us != 0 && added_us >= atomic_load(&f->read_us))
		return true;
	return matches(f->keys, order_hash);
}

void relmq__parked_filter_add_key(relmq__parked_filter *f, uint64_t order_hash)
{
	atomic_store(&f->added_us[order_hash % RELMQ__FILTER_WORDS], relmq__now_us());
}
