/* admin/checks/sorter.c - an external merge sort: quicksort in memory, then a heap over the runs of the
 * spill file. */
#include "admin/checks/sorter.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "base/error.h"
#include "base/minmax.h"

enum { WAYS_MAX = 128 };

typedef struct run_reader {
	relmq__check_row row;
	relmq__spill_file_reader reader;
} run_reader;

struct relmq__sorter {
	relmq__spill_file file;
	/* While rows arrive, their entries grow from the start of the memory and the rows from its end. Later the
	 * memory holds the buffers of the runs' readers. */
	void *memory;
	size_t size, row_count, row_bytes;
	int64_t *ends; /* the offset at which each sorted run ends in the spill file */
	size_t runs, merged;
	run_reader readers[WAYS_MAX];
	run_reader *heap[WAYS_MAX];
	size_t heap_count;
};

/* --- in memory ------------------------------------------------------------------------------- */

/* A multikey quicksort, whose digit is seven bytes of the key. The digit lies in the entry, so a comparison does not
 * touch the row, and a prefix that all keys share is read once. */
typedef struct order_entry {
	uint64_t digit; /* set while sorting */
	const char *packed;
} order_entry;

enum { DIGIT_BYTES = 7, GOES_ON = 8 }; /* a digit's lowest byte is the number of key bytes left, or GOES_ON if over 7 */

static void load_digits(order_entry *e, size_t count, size_t depth)
{
	for (size_t i = 0; i < count; i++) {
		relmq__check_row row;
		(void) relmq__check_row_unpack(e[i].packed, &row);
		size_t left = row.key.len - depth;
		uint64_t digit = left > DIGIT_BYTES ? GOES_ON : left;
		for (size_t j = 0; j < DIGIT_BYTES && j < left; j++)
			digit |= (uint64_t) (unsigned char) row.key.bytes[depth + j] << (8 * (DIGIT_BYTES - j));
		e[i].digit = digit;
	}
}

/* Moves the entries below `bound` to the front, and counts them. Always swapping is faster than a branch. */
static size_t partition(order_entry *e, size_t count, uint64_t bound)
{
	size_t below = 0;
	for (size_t i = 0; i < count; i++) {
		order_entry moved = e[i];
		e[i] = e[below];
		e[below] = moved;
		below += moved.digit < bound;
	}
	return below;
}

/* With random pivots, no natural order of the input makes the recursion deep. */
static void sort(order_entry *e, size_t count, size_t depth, uint64_t *random)
{
	while (count > 1) {
		*random = *random * UINT64_C(6364136223846793005) + 1;
		uint64_t pivot = e[((*random >> 32) * count) >> 32].digit;

		size_t less = partition(e, count, pivot);
		size_t equal = partition(e + less, count - less, pivot + 1);

		sort(e, less, depth, random);
		sort(e + less + equal, count - less - equal, depth, random);
		if (equal == 1 || (pivot & 0xff) != GOES_ON)
			return;

		e += less;
		count = equal;
		depth += DIGIT_BYTES;
		load_digits(e, count, depth);
	}
}

/* --- in the spill file ----------------------------------------------------------------------- */

relmq_code relmq__sorter_new(relmq__sorter **out, const char *directory, size_t memory, relmq__error *err)
{
	relmq__sorter *s = *out = calloc(1, sizeof(*s));
	if (s == NULL)
		return relmq__fail_nomem(err);

	/* mmap(), because malloc() might keep the freed block of one look while the next look allocates its own. */
	s->memory = mmap(NULL, memory, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (s->memory == MAP_FAILED)
		return relmq__fail_nomem(err);
	s->size = memory;
	return relmq__spill_file_open(&s->file, directory, err);
}

void relmq__sorter_free(relmq__sorter *s)
{
	if (s == NULL)
		return;
	if (s->size > 0)
		(void) munmap(s->memory, s->size);
	relmq__spill_file_close(&s->file);
	free(s->ends);
	free(s);
}

static relmq_code write_row(relmq__sorter *s, const relmq__check_row *row, relmq__error *err)
{
	char *record = NULL;
	relmq_code rc = relmq__spill_file_append(&s->file, relmq__check_row_size(row), &record, err);
	if (rc == RELMQ_OK)
		relmq__check_row_pack(row, record);
	return rc;
}

static relmq_code end_run(relmq__sorter *s, relmq__error *err)
{
	int64_t *ends = realloc(s->ends, (s->runs + 1) * sizeof(*ends));
	if (ends == NULL)
		return relmq__fail_nomem(err);
	s->ends = ends;
	relmq_code rc = relmq__spill_file_flush(&s->file, err);
	s->ends[s->runs++] = s->file.size;
	return rc;
}

static relmq_code spill(relmq__sorter *s, relmq__error *err)
{
	order_entry *entries = s->memory;
	relmq_code rc = RELMQ_OK;
	uint64_t random = (uintptr_t) entries;

	load_digits(entries, s->row_count, 0);
	sort(entries, s->row_count, 0, &random);

	for (size_t i = 0; rc == RELMQ_OK && i < s->row_count; i++) {
		relmq__check_row row;
		(void) relmq__check_row_unpack(entries[i].packed, &row);
		rc = write_row(s, &row, err);
	}

	s->row_count = s->row_bytes = 0;
	return rc == RELMQ_OK ? end_run(s, err) : rc;
}

relmq_code relmq__sorter_add(relmq__sorter *s, const relmq__check_row *row, relmq__error *err)
{
	order_entry *entries = s->memory;
	size_t size = relmq__check_row_size(row);

	bool fits = (s->row_count + 1) * sizeof(*entries) + s->row_bytes + size <= s->size;
	relmq_code rc = fits ? RELMQ_OK : spill(s, err);
	if (rc != RELMQ_OK)
		return rc;

	s->row_bytes += size;
	char *packed = (char *) s->memory + s->size - s->row_bytes;
	relmq__check_row_pack(row, packed);
	entries[s->row_count++].packed = packed;
	return RELMQ_OK;
}

static bool is_before(const run_reader *a, const run_reader *b)
{
	return relmq__check_order(&a->row.key, &b->row.key) < 0;
}

/* Puts `w` into the heap at the free place `at`, or above. */
static void sift_up(relmq__sorter *s, size_t at, run_reader *w)
{
	for (; at > 0 && is_before(w, s->heap[(at - 1) / 2]); at = (at - 1) / 2)
		s->heap[at] = s->heap[(at - 1) / 2];
	s->heap[at] = w;
}

const relmq__check_row *relmq__sorter_top(const relmq__sorter *s)
{
	return s->heap_count > 0 ? &s->heap[0]->row : NULL;
}

/* The hole at the heap's top sinks to the bottom first, where most rows belong, and the next row then rises from there.
 * That halves the comparisons. */
relmq_code relmq__sorter_pop(relmq__sorter *s, relmq__error *err)
{
	const char *record = NULL;
	run_reader *w = s->heap[0];

	relmq_code rc = relmq__spill_file_read(&w->reader, &record, err);
	if (record != NULL)
		(void) relmq__check_row_unpack(record, &w->row);
	else
		w = s->heap[--s->heap_count];

	size_t at = 0;
	for (size_t child = 1; child < s->heap_count; at = child, child = 2 * at + 1) {
		if (child + 1 < s->heap_count)
			child += is_before(s->heap[child + 1], s->heap[child]);
		s->heap[at] = s->heap[child];
	}
	sift_up(s, at, w);
	return rc;
}

/* Begins to merge the `count` oldest runs. No run is empty. */
static relmq_code open_ways(relmq__sorter *s, size_t count, relmq__error *err)
{
	for (size_t i = 0; i < count; i++, s->merged++) {
		const char *record = NULL;
		run_reader *w = &s->readers[i];
		w->reader = (relmq__spill_file_reader){
			.file = &s->file,
			.from = s->merged > 0 ? s->ends[s->merged - 1] : 0,
			.to = s->ends[s->merged],
			.buffer = (char *) s->memory + i * RELMQ__SORTER_RUN_BYTES,
			.capacity = RELMQ__SORTER_RUN_BYTES,
		};

		relmq_code rc = relmq__spill_file_read(&w->reader, &record, err);
		if (rc != RELMQ_OK)
			return rc;

		(void) relmq__check_row_unpack(record, &w->row);
		sift_up(s, s->heap_count++, w);
	}
	return RELMQ_OK;
}

static relmq_code merge_oldest(relmq__sorter *s, size_t count, relmq__error *err)
{
	relmq_code rc = open_ways(s, count, err);
	while (rc == RELMQ_OK && s->heap_count > 0) {
		rc = write_row(s, relmq__sorter_top(s), err);
		if (rc == RELMQ_OK)
			rc = relmq__sorter_pop(s, err);
	}

	if (rc != RELMQ_OK)
		return rc;

	relmq__spill_file_discard(&s->file, s->ends[s->merged - 1]);
	return end_run(s, err);
}

relmq_code relmq__sorter_finish(relmq__sorter *s, bool *ready, relmq__error *err)
{
	relmq_code rc = s->row_count > 0 ? spill(s, err) : RELMQ_OK;
	size_t readers = relmq__min(s->size / RELMQ__SORTER_RUN_BYTES, WAYS_MAX), left = s->runs - s->merged;
	*ready = left <= readers;
	if (rc != RELMQ_OK)
		return rc;
	return *ready ? open_ways(s, left, err) : merge_oldest(s, relmq__min(left - readers + 1, readers), err);
}
