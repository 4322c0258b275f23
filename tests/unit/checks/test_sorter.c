/* test_sorter.c - every row comes back once, whole and in order, however little memory the sorter has. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "admin/checks/sorter.h"

enum { KEY_MAX = 24 };

/* With two letters, many keys are equal, share a long prefix, or differ only in the number of their final zeros. */
static relmq__check_value key_of(uint32_t n, char out[KEY_MAX])
{
	uint64_t bits = (n + 1) * UINT64_C(0x9e3779b97f4a7c15);
	for (int i = 0; i < KEY_MAX; i++)
		out[i] = (bits >> (2 * i + 16) & 3) == 0 ? '\xff' : '\0';
	return (relmq__check_value){ out, n % (KEY_MAX + 1), false };
}

static void read_back(relmq__sorter *s, uint32_t count)
{
	char room[KEY_MAX];
	relmq__check_value last = { "", 0, false };
	bool *seen = calloc(count + 1, sizeof(*seen)), right = seen != NULL;
	uint32_t got = 0, n = 0;
	for (const relmq__check_row *row; right && (row = relmq__sorter_top(s)) != NULL; got++) {
		memcpy(&n, row->msg_id.bytes, sizeof(n));
		right = !seen[n] && relmq__check_order(&last, &row->key) <= 0;
		seen[n] = true;
		last = key_of(n, room);
		right = right && relmq__check_same(&last, &row->key) && relmq__sorter_pop(s, NULL) == RELMQ_OK;
	}
	free(seen);
	cr_assert(right && got == count, "wrong at row %u of %u", got, count);
}

/* Returns the number of merges. */
static int sort_rows(uint32_t count, size_t ways)
{
	static const char large[RELMQ__CHECK_VALUE_MAX];
	char room[KEY_MAX];
	int merges = 0;
	relmq__sorter *s = NULL;
	relmq_code rc = relmq__sorter_new(&s, ".", ways * RELMQ__SORTER_RUN_BYTES, NULL);
	for (uint32_t n = 0; rc == RELMQ_OK && n < count; n++) {
		const relmq__check_row row = { key_of(n, room), { large, n % 5000 == 0 ? sizeof(large) : 0, false },
			{ (const char *) &n, sizeof(n), false }, { 0 } };
		rc = relmq__sorter_add(s, &row, NULL);
	}
	for (bool ready = false; rc == RELMQ_OK && !ready; merges++)
		rc = relmq__sorter_finish(s, &ready, NULL);
	cr_assert_eq(rc, RELMQ_OK);
	read_back(s, count);
	relmq__sorter_free(s);
	return merges;
}

Test(sorter, few_rows)
{
	for (uint32_t count = 0; count < 5; count++)
		cr_assert_eq(sort_rows(count, 2), 1);
}

Test(sorter, one_merge)
{
	cr_assert_eq(sort_rows(60000, 8), 1);
}

Test(sorter, more_stretches_than_the_memory_can_read_at_once)
{
	cr_assert(sort_rows(60000, 2) > 10);
	cr_assert(sort_rows(60000, 5) > 1);
}
