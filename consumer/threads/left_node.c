/* consumer/threads/left_node.c - takes a sender away from the node that the receiver has left. */
#include "consumer/threads/left_node.h"

#include "base/clock.h"
#include "dlx/ladder/majority.h"

enum { VALID_MS = 60000 };

static bool is_recent(int64_t left_ms)
{
	return left_ms != 0 && relmq__now_ms() - left_ms <= VALID_MS;
}

void relmq__left_node_note(relmq__left_node *n, size_t host, const char *probe_queue)
{
	atomic_store(&n->host, host);
	atomic_store(&n->probe_queue, probe_queue);
	atomic_store(&n->left_ms, relmq__now_ms());
}

void relmq__left_node_follow(relmq__left_node *n, relmq__sender *s, int64_t *followed_ms)
{
	int64_t left_ms = atomic_load(&n->left_ms);
	if (left_ms == *followed_ms || !is_recent(left_ms))
		return;
	if (!relmq__sender_is_open(s) || s->conn.hosts.at != atomic_load(&n->host))
		return;

	*followed_ms = left_ms;
	relmq__sender_lost(s);
}

relmq_code relmq__left_node_check(relmq__left_node *n, relmq__sender *s, relmq__error *err)
{
	const char *queue = atomic_load(&n->probe_queue);
	if (queue == NULL || !is_recent(atomic_load(&n->left_ms)))
		return RELMQ_OK;
	return relmq__majority_probe(queue, &s->conn, err);
}
