/* publisher/store/marks.c - keeps the list of marks and the set of held rows in step. */
#include "publisher/store/marks.h"

#include <stdlib.h>

#include "base/backoff.h"

/* The low half of a mark is that of the id. This order is for fairness only: the scan keeps the order of keys. */
static bool is_older(uint64_t a, uint64_t b)
{
	return (uint32_t) a < (uint32_t) b;
}

/* Fills the hole at `at` with the mark, and restores the order of the heap. */
static void place(relmq__marks *m, size_t at, uint64_t mark)
{
	for (; at > 0 && is_older(mark, m->heap[(at - 1) / 2]); at = (at - 1) / 2)
		m->heap[at] = m->heap[(at - 1) / 2];
	for (size_t child; (child = 2 * at + 1) < m->count; at = child) {
		child += child + 1 < m->count && is_older(m->heap[child + 1], m->heap[child]);
		if (!is_older(m->heap[child], mark))
			break;
		m->heap[at] = m->heap[child];
	}
	m->heap[at] = mark;
}

bool relmq__marks_hold(relmq__marks *m, relmq__idset *held, uint64_t mark)
{
	if (relmq__idset_has(held, mark))
		return false;
	if (m->count == m->room) {
		size_t room = m->room != 0 ? m->room * 2 : 64;
		uint64_t *heap = realloc(m->heap, room * sizeof(*heap));
		if (heap == NULL)
			return false;
		m->heap = heap;
		m->room = room;
	}
	if (!relmq__idset_add(held, mark))
		return false;
	place(m, m->count++, mark);
	return true;
}

static void release_at(relmq__marks *m, relmq__idset *held, size_t at)
{
	relmq__idset_remove(held, m->heap[at]);
	if (at < --m->count)
		place(m, at, m->heap[m->count]);
}

void relmq__marks_release(relmq__marks *m, relmq__idset *held, size_t n)
{
	for (; n > 0 && m->count > 0; n--)
		release_at(m, held, n >= m->count ? m->count - 1 : 0);
}

void relmq__marks_release_any(relmq__marks *m, relmq__idset *held, size_t n)
{
	for (; n > 0 && m->count > 0; n--)
		release_at(m, held, (size_t) relmq__random_below(m->count));
}

void relmq__marks_prune(relmq__marks *m, const relmq__idset *held)
{
	size_t before = m->count;
	m->count = 0;
	for (size_t i = 0; i < before; i++)
		if (relmq__idset_has(held, m->heap[i]))
			place(m, m->count++, m->heap[i]);
}

void relmq__marks_free(relmq__marks *m)
{
	free(m->heap);
	*m = (relmq__marks){ 0 };
}
