/* test_order.c - the order of parked messages is restored after any series of killed walks. The model queue puts a
 * requeued message behind all that were requeued earlier, and before those never delivered. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "dlx/parking/order.h"
#include "support/env/testchance.h"

enum { MAX = 200, ROUNDS = 3000, STEPS = 40 };

typedef struct message {
	int number; /* position in the order of arrival */
	int64_t redeliveries;
} message;

typedef struct queue {
	message all[MAX]; /* the first `back` have been given back */
	int count, back, came;
} queue;

static void come_in(queue *q, int count)
{
	for (; count > 0 && q->count < MAX; count--)
		q->all[q->count++] = (message){ .number = q->came++ };
}

/* A walk takes messages from the front, may ack some, and dies. */
static void walk_and_die(queue *q, int taken, int acked_every)
{
	message held[MAX], rest[MAX];
	int n = 0;
	memcpy(held, q->all, sizeof(held));
	memcpy(rest, q->all + taken, (size_t) (q->count - taken) * sizeof(*rest));
	int left = q->count - taken, back = q->back > taken ? q->back - taken : 0;
	memcpy(q->all, rest, (size_t) back * sizeof(*rest));
	n = back;
	for (int i = 0; i < taken; i++) {
		if (acked_every > 0 && i % acked_every == 0)
			continue;
		q->all[n] = held[i];
		q->all[n++].redeliveries++;
	}
	q->back = n;
	memcpy(q->all + n, rest + back, (size_t) (left - back) * sizeof(*rest));
	q->count = n + left - back;
}

static bool in_order(const queue *q)
{
	for (int i = 1; i < q->count; i++)
		if (q->all[i].number < q->all[i - 1].number)
			return false;
	return true;
}

static int by_place(const void *a, const void *b)
{
	const relmq__piece *x = *(relmq__piece *const *) a, *y = *(relmq__piece *const *) b;
	return x->place < y->place ? -1 : x->place > y->place;
}

/* Takes all messages in pieces, and gives the pieces back in the original order. */
static void put_right(queue *q, const relmq__order *o)
{
	message before[MAX];
	const relmq__piece *sorted[MAX];
	int n = 0;
	memcpy(before, q->all, sizeof(before));
	for (size_t i = 0; i < o->count; i++)
		sorted[i] = &o->pieces[i];
	qsort(sorted, o->count, sizeof(*sorted), by_place);
	for (size_t i = 0; i < o->count; i++) {
		int from = 0;
		for (const relmq__piece *p = o->pieces; p < sorted[i]; p++)
			from += (int) p->count;
		for (uint64_t k = 0; k < sorted[i]->count; k++) {
			q->all[n] = before[from + (int) k];
			q->all[n++].redeliveries++;
		}
	}
	cr_assert_eq(n, q->count);
	q->back = n;
}

static void walk_to_the_end(queue *q, unsigned round)
{
	relmq__order o = { 0 };
	for (int i = 0; i < q->count; i++)
		relmq__order_add(&o, q->all[i].redeliveries);
	walk_and_die(q, q->count, 0); /* a walk over all messages keeps the order */
	bool lost = relmq__order_is_lost(&o);
	cr_assert_eq(lost, !in_order(q), "round %u", round);
	if (lost)
		put_right(q, &o);
	cr_assert(in_order(q), "round %u", round);
	relmq__order_free(&o);
}

Test(order, is_found_again)
{
	unsigned lost = 0;
	for (unsigned round = 0; round < ROUNDS; round++) {
		queue q = { 0 };
		for (unsigned step = 0; step < STEPS; step++) {
			int taken = (int) chance(round, step, 1, 0, (unsigned) q.count + 1);
			come_in(&q, (int) chance(round, step, 2, 0, 10));
			if (chance(round, step, 3, 0, 5) == 0)
				walk_to_the_end(&q, round);
			else
				walk_and_die(&q, taken, (int) chance(round, step, 4, 0, 4));
			lost += !in_order(&q);
		}
		walk_to_the_end(&q, round);
	}
	cr_expect_gt(lost, ROUNDS, "or this has tested nothing");
}

/* One killed walk leaves two pieces, or three if a message has arrived meanwhile. */
Test(order, in_as_few_pieces_as_there_can_be)
{
	relmq__order o = { 0 };
	for (int i = 0; i < 10; i++)
		relmq__order_add(&o, i < 6 ? 4 : i < 8 ? 6 : 5);
	relmq__order_add(&o, 0);
	cr_assert(relmq__order_is_lost(&o));
	cr_assert_eq(o.count, 3);
	cr_expect(o.pieces[0].count == 6 && o.pieces[1].count == 4 && o.pieces[2].count == 1);
	cr_expect(o.pieces[1].place < o.pieces[0].place && o.pieces[0].place < o.pieces[2].place); /* their order */
	relmq__order_free(&o);
	cr_expect_not(relmq__order_is_lost(&o), "nothing was seen");
}
