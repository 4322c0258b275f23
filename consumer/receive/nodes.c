/* consumer/receive/nodes.c - leaves a node of the broker that is cut off from its cluster. A channel there gets no
 * delivery and no error, just like that of an empty queue. So the receiver tests the node of each silent channel, as
 * dlx/ladder/majority.h describes. The queue takes the unacked messages back, as after any lost connection. */
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/receive/parts.h"

enum {
	TICK_MS = 250,
	TURNS = 4,         /* silent channels of one host that are tested in the time of patience_ms() */
	DOUBT_MS = 1000,   /* a probe without an answer for this long has all channels of its host tested */
	ANSWER_MS = 15000, /* for the probe; a healthy node may first have to elect a leader with the others */
	CATCH_UP_MS = 5000 /* for the probe, once a network that had stalled carries data again */
};

/* How long a channel is silent before it is tested. */
static int64_t patience_ms(void)
{
	return RELMQ_FAIL_NUMBER("majority.ms", RELMQ__MAJORITY_MS);
}

static void leave_node(relmq__channel *c, const relmq__error *err)
{
	const relmq__majority *m = &c->receiver->majority;
	const char *probe_queue = m->probe == RELMQ__PROBE_ALLOWED ? m->queue : NULL;
	relmq__left_node_note(&c->receiver->env->mailboxes->left_node, c->conn.hosts.at, probe_queue);
	relmq__channel_lost(c, err);
}

/* Only a leader with a majority delivers. A large message may take long to arrive, and a probe's answer would wait
 * behind it. */
static void note_deliveries(relmq__channel *c)
{
	if (c->dispatcher.deliveries == c->node.deliveries && c->dispatcher.pending == 0)
		return;
	c->node.deliveries = c->dispatcher.deliveries;
	relmq__nodes_heard(c);
}

static bool is_silent(const relmq__channel *c)
{
	return relmq__now_ms() - c->node.heard_ms >= patience_ms();
}

/* The cluster commits each probe, and each partition has a connection. So the silent channels of one host take turns,
 * the longest silent first. They cannot share one answer, because behind a load balancer their nodes may differ. */
static bool has_turn(const relmq__channel *c)
{
	const relmq__receiver *r = c->receiver;
	int64_t now_ms = relmq__now_ms();
	unsigned ahead = 0;

	for (size_t i = 0; i < r->channel_count; i++) {
		const relmq__channel *other = r->channels[i];
		if (other->conn.state == NULL || other->conn.hosts.at != c->conn.hosts.at)
			continue;
		if (other->node.probed_ms != 0 && now_ms - other->node.probed_ms >= DOUBT_MS)
			return true;

		bool had_turn = other->node.tested_ms != 0 && now_ms - other->node.tested_ms < patience_ms();
		if (had_turn || other->node.heard_ms < c->node.heard_ms)
			ahead++;
	}
	return ahead < TURNS || relmq__channel_is_main(c);
}

static void send_probe(relmq__channel *c)
{
	relmq__error err;
	if (!relmq__majority_may_probe(&c->receiver->majority, &c->conn))
		return;

	c->node.reached_ms = 0;
	if (relmq__majority_send_probe(&c->receiver->majority, &c->conn, &err) == RELMQ_OK)
		c->node.probed_ms = relmq__now_ms();
	else
		relmq__channel_lost(c, &err);
}

/* A node that is cut off still sends heartbeats. Without them the network has stalled, and rabbitmq.heartbeat says how
 * long that may last. An answer may wait in the socket while the receiver blocks elsewhere, so only time until the last
 * read counts. */
static bool ignores_probe(relmq__channel *c)
{
	enum { MARGIN_MS = 100 }; /* the kernel's clock is coarse */
	int64_t now_ms = relmq__now_ms();
	if (c->node.probed_ms == 0)
		return false;

	if (c->node.reached_ms == 0 && now_ms - relmq__conn_quiet_ms(&c->conn) > c->node.probed_ms + MARGIN_MS)
		c->node.reached_ms = now_ms;
	if (c->node.reached_ms == 0 || c->read_ms - c->node.reached_ms < CATCH_UP_MS)
		return false;
	return c->read_ms - c->node.probed_ms >= RELMQ_FAIL_NUMBER("majority.answer_ms", ANSWER_MS);
}

static void probe(relmq__channel *c)
{
	relmq__error err;

	if (ignores_probe(c)) {
		(void) relmq__majority_fail(&c->conn, &err);
		leave_node(c, &err);
	} else if (c->node.probed_ms == 0 && is_silent(c) && has_turn(c)) {
		LOG_DEBUG("receiver", "testing the node %s, because a channel is silent", c->conn.hosts.text);
		c->node.heard_ms = c->node.tested_ms = relmq__now_ms();
		c->node.needs_comparison = true;
		send_probe(c);
	}
}

/* One comparison serves all channels of a host. */
static void compare(relmq__channel *first)
{
	relmq__error err;
	relmq__receiver *r = first->receiver;
	const size_t host = first->conn.hosts.at;
	relmq_code code = relmq__majority_compare(&r->majority, &first->conn, &err);

	for (size_t i = 0; i < r->channel_count; i++) {
		relmq__channel *c = r->channels[i];
		if (c->conn.state == NULL || c->conn.hosts.at != host)
			continue;

		c->node.needs_comparison = false;
		c->node.compared_ms = relmq__now_ms();
		if (code != RELMQ_OK)
			leave_node(c, &err);
	}
}

void relmq__nodes_heard(relmq__channel *c)
{
	c->node.heard_ms = relmq__now_ms();
	c->node.probed_ms = 0;
}

void relmq__nodes_tick(relmq__receiver *r)
{
	if (relmq__now_ms() < r->test_nodes_at_ms || atomic_load(&r->env->control->draining))
		return;

	for (size_t i = 0; i < r->channel_count; i++) {
		relmq__channel *c = r->channels[i];
		if (c->conn.state == NULL)
			continue;

		note_deliveries(c);
		probe(c);
		bool is_due = c->node.needs_comparison && relmq__now_ms() - c->node.compared_ms >= patience_ms();
		if (is_due && c->conn.state != NULL)
			compare(c);
	}
	r->test_nodes_at_ms = relmq__now_ms() + TICK_MS;
}
