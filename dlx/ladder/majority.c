/* dlx/ladder/majority.c - the probe, and the comparison of two nodes. */
#include "dlx/ladder/majority.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/error.h"
#include "dlx/ladder/ladder.h"

enum {
	ONLY_KHEPRI = 40300,   /* from this version on, no broker keeps its metadata in Mnesia */
	ANSWER_MS = 2000,      /* for a queue's answer in a comparison */
	QUEUES_TRIED = 16,     /* in one search for an empty queue */
	DENIED_MS = 10 * 60000 /* between two comparisons without a right, because the broker logs each refusal */
};

static const char connection_name[] = "relmq check of a node";

relmq_code relmq__majority_fail(const relmq__conn *c, relmq__error *err)
{
	return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, AMQP_STATUS_TIMEOUT,
	    "rabbitmq %s seems to be cut off from its cluster: see `rabbitmqctl cluster_status` there", c->hosts.text);
}

/* Opens a connection to the host that comes `offset` places after that of `beside` in the list. */
static relmq_code open_beside(relmq__conn *c, const relmq__conn *beside, size_t offset, relmq__error *err)
{
	relmq__hosts_return(&c->hosts, beside->hosts.at + offset);
	return relmq__conn_open(c, beside->settings, connection_name, err);
}

/* --- the probe ------------------------------------------------------------------------------- */

/* The name is among those that the guard of a queue's home needs, so an account that may guard the queue may probe. */
static void name_probe(const char *queue, char name[RELMQ__QUEUE_NAME_SIZE])
{
	(void) snprintf(name, RELMQ__QUEUE_NAME_SIZE, "%.230s.relmq-home.none", queue);
}

relmq_code relmq__majority_probe(const char *queue, relmq__conn *c, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	name_probe(queue, name);

	relmq_code code = relmq__exchange_delete(c, name, err);
	return code != RELMQ_OK && err->native == AMQP_STATUS_TIMEOUT ? relmq__majority_fail(c, err) : code;
}

/* The broker refuses at once, so a probe that gets no answer was allowed. */
static void try_probe(relmq__majority *m, const relmq__conn *beside)
{
	relmq__error err;
	relmq__conn c = { 0 };
	if (open_beside(&c, beside, 0, &err) != RELMQ_OK)
		return;

	relmq_code code = relmq__majority_probe(m->queue, &c, &err);
	if (code == RELMQ_OK || err.native == AMQP_STATUS_TIMEOUT)
		m->probe = RELMQ__PROBE_ALLOWED;
	else if (err.native == AMQP_ACCESS_REFUSED)
		m->probe = RELMQ__PROBE_DENIED;
	relmq__conn_close(&c, code == RELMQ_OK || m->probe == RELMQ__PROBE_DENIED);
}

bool relmq__majority_may_probe(relmq__majority *m, const relmq__conn *c)
{
	if (relmq__conn_token_has_expired(c))
		return false;
	if (m->probe == RELMQ__PROBE_UNTRIED)
		try_probe(m, c);
	return m->probe == RELMQ__PROBE_ALLOWED;
}

relmq_code relmq__majority_send_probe(const relmq__majority *m, relmq__conn *c, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	name_probe(m->queue, name);
	amqp_exchange_delete_t request = { .exchange = amqp_cstring_bytes(name) };

	relmq__conn_begin(c);
	int rc = amqp_send_method(c->state, RELMQ__CHANNEL, AMQP_EXCHANGE_DELETE_METHOD, &request);
	relmq__conn_end(c);
	return rc == AMQP_STATUS_OK ? RELMQ_OK : relmq__conn_fail_status(c, rc, "exchange.delete", err);
}

/* --- the comparison -------------------------------------------------------------------------- */

typedef enum verdict {
	ANSWERS,
	IS_SILENT, /* the node reaches no leader of the queue that has a majority */
	IS_UNFIT,  /* the queue is missing, or in use */
	IS_DENIED,
	NOT_KNOWN /* the connection has failed */
} verdict;

static verdict verdict_of(const relmq__error *err)
{
	if (err->native == AMQP_ACCESS_REFUSED)
		return IS_DENIED;
	return relmq__queue_is_away(err) ? IS_UNFIT : NOT_KNOWN;
}

/* Only an empty queue is asked, because a message that is taken and given back counts as delivered once more. */
static verdict ask(relmq__conn *c, const char *queue)
{
	relmq__error err;
	relmq__queue_info info;

	if (relmq__queue_inspect(c, queue, &info, &err) != RELMQ_OK)
		return verdict_of(&err);
	if (info.ready > 0 || info.consumers > 0)
		return IS_UNFIT;

	if (relmq__queue_ask_leader(c, queue, ANSWER_MS, &err) == RELMQ_OK)
		return ANSWERS;
	return err.native == AMQP_STATUS_TIMEOUT || err.native == AMQP_INTERNAL_ERROR ? IS_SILENT : verdict_of(&err);
}

/* A channel that waits for its queue answers no close. */
static void close_after(relmq__conn *c, verdict v)
{
	relmq__conn_close(c, v != IS_SILENT && v != NOT_KNOWN);
}

static verdict ask_host(const relmq__conn *beside, size_t offset, const char *queue)
{
	relmq__error err;
	relmq__conn c = { 0 };
	if (open_beside(&c, beside, offset, &err) != RELMQ_OK)
		return NOT_KNOWN;

	verdict v = ask(&c, queue);
	close_after(&c, v);
	return v;
}

static void skip_queue(relmq__majority *m)
{
	m->ladder = (m->ladder + 1) % m->settings->dlx.queue_count;
}

/* Asks the first queue that is fit through the host of `beside`, and leaves its name in `name`. */
static verdict ask_any(relmq__majority *m, const relmq__conn *beside, char name[RELMQ__QUEUE_NAME_SIZE])
{
	relmq__error err;
	relmq__conn c = { 0 };
	verdict v = NOT_KNOWN;
	unsigned denials = 0;
	if (open_beside(&c, beside, 0, &err) != RELMQ_OK)
		return NOT_KNOWN;

	for (int i = 0; i < QUEUES_TRIED; i++) {
		relmq__ladder_parked_name(name, m->settings->dlx.queues[m->ladder].queue);
		v = ask(&c, name);
		if (v != IS_UNFIT && v != IS_DENIED)
			break;
		denials += v == IS_DENIED;
		skip_queue(m);
	}

	if (denials == QUEUES_TRIED)
		m->compare_at_ms = relmq__now_ms() + DENIED_MS;
	close_after(&c, v);
	return v;
}

/* A queue that has messages on the other node has a leader there, too. */
static bool answers_elsewhere(const relmq__conn *c, const char *queue)
{
	for (size_t offset = 1; offset < c->settings->host_count; offset++) {
		verdict v = ask_host(c, offset, queue);
		if (v == ANSWERS || v == IS_UNFIT)
			return true;
	}
	return false;
}

relmq_code relmq__majority_compare(relmq__majority *m, const relmq__conn *c, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	bool has_probe = m->probe == RELMQ__PROBE_ALLOWED && relmq__conn_version(c) >= ONLY_KHEPRI;
	if (has_probe || c->settings->host_count < 2 || relmq__now_ms() < m->compare_at_ms)
		return RELMQ_OK;

	if (ask_any(m, c, name) != IS_SILENT)
		return RELMQ_OK;

	if (!answers_elsewhere(c, name)) {
		skip_queue(m); /* this queue has no leader at all, so it says nothing about a node */
		return RELMQ_OK;
	}

	/* The queue may have elected a leader between the two questions. */
	return ask_host(c, 0, name) == IS_SILENT ? relmq__majority_fail(c, err) : RELMQ_OK;
}

relmq_code relmq__majority_test(relmq__majority *m, relmq__conn *c, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	if (m->probe != RELMQ__PROBE_DENIED && !relmq__conn_token_has_expired(c))
		code = relmq__majority_probe(m->queue, c, err);

	if (code == RELMQ_OK && m->probe == RELMQ__PROBE_UNTRIED)
		m->probe = RELMQ__PROBE_ALLOWED;
	else if (code != RELMQ_OK && err->native == AMQP_ACCESS_REFUSED)
		m->probe = RELMQ__PROBE_DENIED;
	else if (code != RELMQ_OK)
		return code;

	return relmq__majority_compare(m, c, err);
}
