/* dlx/parking/give_back.c - ends a session, and gives its messages back in their order. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "dlx/parking/holder.h"

enum {
	PIECES_MAX = 20,   /* the order is restored only up to this many pieces; each needs a connection */
	RESTORE_MS = 15000 /* longest wait for the messages whose order is to be restored */
};

static void hold_one(relmq__parking *p)
{
	relmq__msg *msg;
	uint64_t tag;
	relmq__error unread;
	if (relmq__parking_next(p, &msg, &tag, &unread) == RELMQ_OK)
		relmq__msg_free(msg);
}

/* The broker puts a requeued message behind all that were requeued earlier. To keep the order, the session fetches
 * every message that was ever requeued before it gives any back. */
static void hold_redelivered(relmq__parking *p)
{
	while (p->fetched > 0 && !p->fresh && p->left > 0 && !p->lost && !p->failed)
		hold_one(p);
}

/* Replaces the channel, or the connection if the broker has closed a channel itself (consumer_timeout). */
static relmq_code end_channel(const relmq__parking *p, relmq__holder *h)
{
	relmq__error unread;
	if (p->closed_code != 0) {
		relmq__conn_close(&h->conn, true);
		return relmq__conn_open_any(&h->conn, &p->settings, "relmq parked", &unread);
	}

	relmq__conn_begin(&h->conn);
	(void) amqp_channel_close(h->conn.state, RELMQ__CHANNEL, AMQP_REPLY_SUCCESS);
	relmq__conn_end(&h->conn);
	return relmq__conn_reopen_channel(&h->conn, &unread);
}

/* The messages are ready again only after the queue has written the channel's end to disk, and the next reader must
 * find them. The wait has a bound, because another reader may take some meanwhile. */
static void wait_until_requeued(const relmq__parking *p, relmq__holder *h, int wait_ms)
{
	relmq__error unread;
	relmq__queue_info info = { 0 };
	int64_t end_ms = relmq__now_ms() + wait_ms;
	uint64_t wanted = p->fetched - p->acked + p->left - (p->count - p->next) + p->parked_again;
	bool lost = (p->lost || p->failed) && p->closed_code == 0;
	if (lost || (p->fetched == p->acked && p->parked_again == 0))
		return;

	relmq_code code = end_channel(p, h);
	while (code == RELMQ_OK && info.ready < wanted && relmq__now_ms() < end_ms) {
		code = relmq__queue_inspect(&h->conn, p->queue, &info, &unread);
		if (info.ready < wanted)
			(void) poll(NULL, 0, POLL_MS);
	}
}

/* Closes one connection after the other: the broker requeues their messages in this order. */
static void give_back(relmq__parking *p, int wait_ms)
{
	for (size_t i = 0; i < p->holder_count; i++)
		relmq__holder_wait_for_acks(p, p->holders[i]);

	for (size_t i = 0; i < p->holder_count; i++) {
		if (i + 1 == p->holder_count)
			wait_until_requeued(p, p->holders[i], wait_ms);
		relmq__conn_close(&p->holders[i]->conn, true);
		relmq__dispatcher_reset(&p->holders[i]->dispatcher);
		relmq__acks_free(&p->holders[i]->acks);
		free(p->holders[i]);
	}
	free(p->holders);

	for (size_t i = p->next; i < p->count; i++)
		relmq__msg_free(p->block[i].msg);
	free(p->block);
	relmq__order_free(&p->order);
	memset(p, 0, sizeof(*p));
}

/* Fetches the messages of one piece on a connection of their own, so that they can be given back together. */
static bool hold_piece(relmq__parking *p, const relmq__piece *piece)
{
	relmq__error unread;
	p->left = piece->count;

	if (p->fetched > 0) {
		if (relmq__holder_next(p, &unread) != RELMQ_OK)
			return false;
	}
	fetcher(p)->place = piece->place;

	uint64_t end = p->fetched + piece->count;
	while (p->left > 0 && !p->lost)
		hold_one(p);
	return p->fetched == end;
}

static void sort_holders(relmq__parking *p)
{
	for (size_t i = 1; i < p->holder_count; i++)
		for (size_t k = i; k > 0 && p->holders[k - 1]->place > p->holders[k]->place; k--) {
			relmq__holder *later = p->holders[k - 1];
			p->holders[k - 1] = p->holders[k];
			p->holders[k] = later;
		}
}

/* Repairs the order after an earlier walk was killed. If another reader takes messages meanwhile, the order stays. */
static void restore_order(relmq__parking *p, const relmq__order *order)
{
	relmq__error unread;
	relmq__queue_info info;
	bool ok = relmq__holder_first(p, &info, &unread) == RELMQ_OK;
	if (ok)
		ok = relmq__holder_expect(p, info.ready, &unread) == RELMQ_OK;

	for (size_t i = 0; i < order->count && ok; i++)
		ok = hold_piece(p, &order->pieces[i]);

	if (ok)
		sort_holders(p);
	give_back(p, RELMQ_FAIL_PATIENT(REQUEUE_MS));
}

void relmq__parking_close(relmq__parking *p)
{
	relmq__parking again = { .settings = p->settings };
	memcpy(again.queue, p->queue, sizeof(again.queue));

	p->portion = 0;
	hold_redelivered(p);

	relmq__order order = p->order;
	p->order = (relmq__order){ 0 };
	bool restores =
	    p->acked == 0 && !p->lost && !p->failed && relmq__order_is_lost(&order) && order.count <= PIECES_MAX;

	give_back(p, restores ? RESTORE_MS : RELMQ_FAIL_PATIENT(REQUEUE_MS));
	if (restores)
		restore_order(&again, &order);
	relmq__order_free(&order);
}
