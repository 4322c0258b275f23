/* admin/reconcile/order.c - see order.h. A multikey quicksort, whose digit is seven bytes of the key. The digit
 * lies in the entry, so a comparison does not touch the row, and a prefix that all keys share is read once. */
#include "admin/reconcile/order.h"

#include "admin/reconcile/row.h"

enum { DIGIT_BYTES = 7, GOES_ON = 8 }; /* the lowest byte of a digit: how many bytes the key has left, or GOES_ON */

static void load_digits(relmq__order_entry *e, size_t count, size_t depth)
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
static size_t partition(relmq__order_entry *e, size_t count, uint64_t bound)
{
	size_t below = 0;
	for (size_t i = 0; i < count; i++) {
		relmq__order_entry moved = e[i];
		e[i] = e[below];
		e[below] = moved;
		below += moved.digit < bound;
	}
	return below;
}

/* With random pivots, no natural order of the input makes the recursion deep. */
static void sort(relmq__order_entry *e, size_t count, size_t depth, uint64_t *random)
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

void relmq__order_entries(relmq__order_entry *entries, size_t count)
{
	uint64_t random = (uintptr_t) entries;
	load_digits(entries, count, 0);
	sort(entries, count, 0, &random);
}
