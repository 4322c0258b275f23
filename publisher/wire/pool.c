/* publisher/wire/pool.c - the life of each connection, and the threads that open them. */
#include "publisher/wire/pool.h"

#include <poll.h>
#include <string.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/thread.h"
#include "mq/topology.h"
#include "records/message/sequence.h"

enum {
	IDLE_MS = 200,
	OPENING_MS = 2,    /* between two checks of the opening thread */
	SPARE_MS = 10000,  /* a connection that is not needed for so long is closed */
	REFUSING_MS = 5000 /* a connection over which queues refuse for so long is replaced */
};

void relmq__pool_init(relmq__pool *p)
{
	p->outage = (relmq__outage) RELMQ__OUTAGE_INIT("wire", "rabbitmq");
	p->outage.where = p->hosts.text;
}

relmq__link *relmq__pool_find(relmq__pool *p, relmq__link_use use)
{
	for (relmq__link *l = p->links; l < p->links + RELMQ__LINKS; l++)
		if (l->use == use)
			return l;
	return NULL;
}

static size_t open_links(const relmq__pool *p)
{
	size_t n = 0;
	for (size_t i = 0; i < RELMQ__LINKS; i++)
		n += p->links[i].use != RELMQ__LINK_CLOSED;
	return n;
}

void relmq__link_use_for(relmq__link *l, relmq__link_use use)
{
	l->use = use;
	l->since_ms = relmq__now_ms();
	l->answers = 0;
	l->told_ms = 0;
	l->yields = l->named = false;
	l->destination = l->group = 0;
	l->sender.one_destination = use == RELMQ__LINK_OWN;
}

/* A full queue tells its publishers' connections to refuse, and later that it has room. RabbitMQ 3.10 omits the second
 * notice when the limit itself is lifted, and refuses on that connection for ever; and one node can refuse by itself.
 * So a queue that still refuses after a while is asked over a new connection, to the next host. */
static void note_nack(relmq__link *l)
{
	int64_t now = relmq__now_ms();
	if (l->refused_ms == 0)
		l->refused_ms = now;
	l->renews = now - l->refused_ms >= REFUSING_MS;
}

/* True if, at the rate of its answers so far, the destination would confirm a whole window before a confirm is late. */
static bool is_fast(const relmq__link *l, const relmq__item *item)
{
	return l->use == RELMQ__LINK_OWN && relmq__now_ms() - item->sent_ms < RELMQ__LATE_MS &&
	    l->answers * RELMQ__LATE_MS >= l->sender.max_count * (size_t) (relmq__now_ms() - l->since_ms + 1);
}

/* Replaces the broker's text, which would push the remedy out of the reason. Only that text tells a missing permission
 * from a topic permission or an internal exchange; those keep it. */
static void explain_denial(relmq__item *item)
{
	bool is_denied = item->refusal == RELMQ__REFUSED_CHANNEL && item->code == AMQP_ACCESS_REFUSED;
	if (!is_denied || item->exchange.len == 0 || strstr(item->reason, "access to exchange") == NULL)
		return;

	(void) relmq__fit_text(item->reason, sizeof(item->reason),
	    "403 ACCESS_REFUSED: the account may not write to the exchange: name it in publisher.exchanges, and %s",
	    RELMQ__PERMISSIONS_REMEDY);
}

static void on_outcome(void *arg, relmq__item *item, relmq__outcome outcome)
{
	relmq__link *l = arg;
	relmq__pool *p = l->pool;
	relmq__row *row = (relmq__row *) item;

	if (outcome == RELMQ__CONFIRMED && p->outage.down && p->failures == 0)
		relmq__outage_over(&p->outage);
	if (outcome == RELMQ__REFUSED && item->refusal == RELMQ__REFUSED_NACK)
		note_nack(l);
	if (outcome == RELMQ__REFUSED)
		explain_denial(item);

	l->answers += relmq__is_answer(item, outcome);
	row->fast = is_fast(l, item);
	row->outcome = outcome;
	relmq__delays_judge(&p->delays, p->settings, &l->sender.conn.hosts, row);
	p->news(p->arg, row, RELMQ__NEWS_OUTCOME);
}

/* --- opening ------------------------------------------------------------------------- */

static bool prepare(relmq__pool *p, relmq__link *l)
{
	const relmq__publisher_settings *settings = &p->settings->publisher;

	l->sender = (relmq__sender){
		.max_count = (size_t) settings->window,
		.max_bytes = (size_t) settings->window_bytes,
		.confirm_timeout_ms = settings->confirm_timeout_ms,
		.outcome = on_outcome,
		.arg = l,
		.subject = "wire",
		.has_breakers = true,
	};

	l->pool = relmq__sender_init(&l->sender) ? p : NULL;
	if (l->pool == NULL)
		relmq__sender_free(&l->sender);
	return l->pool != NULL;
}

static void *open_main(void *arg)
{
	relmq__pool *p = arg;
	relmq__loop_begin("connector");
	p->opening.code =
	    relmq__sender_open(&p->opening.link->sender, &p->settings->rabbitmq, "relmq-publisher", &p->opening.err);
	relmq__loop_end();
	atomic_store(&p->opening.done, true);
	return NULL;
}

static void note_failure(relmq__pool *p, const relmq__error *err)
{
	p->up = open_links(p) > 0;
	if (!p->up)
		relmq__contact_lost(RELMQ__WITH_BROKER, err->text);
	relmq__outage_failed(&p->outage, err);
}

static void begin_opening(relmq__pool *p, relmq__link *l)
{
	bool is_prepared = l->pool != NULL;
	if (!is_prepared)
		is_prepared = prepare(p, l);

	if (is_prepared) {
		l->sender.conn.hosts = p->hosts;
		p->opening.link = l;
		atomic_store(&p->opening.done, false);
		if (relmq__thread_start(&p->opening.thread, "connector", open_main, p) == 0)
			return;
	}

	p->opening.link = NULL;
	p->failures++;
	(void) relmq__fail_nomem(&p->opening.err);
	note_failure(p, &p->opening.err);
}

static void end_opening(relmq__pool *p)
{
	relmq__link *l = p->opening.link;

	(void) pthread_join(p->opening.thread, NULL);
	p->opening.link = NULL;
	p->hosts = l->sender.conn.hosts;

	if (p->opening.code != RELMQ_OK) {
		p->failures++;
		note_failure(p, &p->opening.err);
		return;
	}

	/* After two connections in a row broke without a confirm, a new connection does not show that the outage is
	 * over. */
	if (l->sender.lost_connections < 2) {
		relmq__outage_over(&p->outage);
		if (open_links(p) == 0)
			LOG_INFO("wire", "connected to rabbitmq %s", p->hosts.text);
	}

	l->renews = false;
	l->refused_ms = 0;
	relmq__link_use_for(l, RELMQ__LINK_SPARE);
	p->failures = 0;
	p->up = true;
	relmq__contact_made(RELMQ__WITH_BROKER);
}

bool relmq__pool_grow(relmq__pool *p)
{
	relmq__link *l = relmq__pool_find(p, RELMQ__LINK_CLOSED);
	if (l != NULL && p->opening.link == NULL && relmq__outage_wait_ms(&p->outage) == 0)
		begin_opening(p, l);
	return l != NULL && p->failures <= p->settings->rabbitmq.host_count;
}

/* --- closing ------------------------------------------------------------------------- */

static void lose(relmq__link *l, const relmq__error *err)
{
	relmq__pool *p = l->pool;
	uint64_t tag = 0;
	const relmq__item *oldest = relmq__confirms_next(&l->sender.window, &tag);
	bool silent_destination = l->use == RELMQ__LINK_OWN && oldest != NULL && oldest->overdue;

	if (silent_destination && !((const relmq__row *) oldest)->silent_probe)
		LOG_WARN("wire", "%s", err->text);

	relmq__sender_lost(&l->sender);
	relmq__link_use_for(l, RELMQ__LINK_CLOSED);
	p->hosts = l->sender.conn.hosts; /* the next host: this node may be cut off from the others */

	if (silent_destination) {
		l->sender.lost_connections = 0; /* no outage; the log will say that the destination is paused */
		return;
	}

	note_failure(p, err);
	p->recall(p->arg);
}

void relmq__link_give_up(relmq__link *l)
{
	if (l->use == RELMQ__LINK_OWN)
		relmq__sender_give_up(&l->sender);
	relmq__sender_lost(&l->sender);
	l->sender.lost_connections = 0;
	relmq__link_use_for(l, RELMQ__LINK_CLOSED);
	relmq__outage_retry_now(&l->pool->outage); /* a broker at its limit has room for a connection now */
}

/* Makes a link with nothing in flight a spare. Closes it if it was long unused, or is to be replaced. */
static void retire_idle(relmq__link *l)
{
	relmq__pool *p = l->pool;

	if (l->use == RELMQ__LINK_OWN || l->use == RELMQ__LINK_MIXED)
		relmq__link_use_for(l, RELMQ__LINK_SPARE);

	bool unneeded = l->use == RELMQ__LINK_SPARE && relmq__now_ms() - l->since_ms > SPARE_MS && open_links(p) > 1;
	if (!unneeded && !l->renews)
		return;

	relmq__sender_close(&l->sender);
	relmq__link_use_for(l, RELMQ__LINK_CLOSED);
	if (l->renews) {
		p->hosts = l->sender.conn.hosts;
		relmq__hosts_leave(&p->hosts);
	}
}

/* Closes at most one connection gracefully: a broker that does not answer would take connect_timeout for each. */
void relmq__pool_free(relmq__pool *p)
{
	bool graceful = true;

	if (p->opening.link != NULL)
		end_opening(p);

	for (relmq__link *l = p->links; l < p->links + RELMQ__LINKS; l++) {
		if (graceful && l->use != RELMQ__LINK_CLOSED && l->sender.window.count == 0) {
			relmq__sender_close(&l->sender);
			graceful = false;
		}
		if (l->pool != NULL)
			relmq__sender_free(&l->sender);
		l->use = RELMQ__LINK_CLOSED;
	}

	p->up = false;
}

/* --- at work ------------------------------------------------------------------------- */

void relmq__pool_pump(relmq__pool *p)
{
	relmq__error err;

	if (p->opening.link != NULL && atomic_load(&p->opening.done))
		end_opening(p);

	for (relmq__link *l = p->links; l < p->links + RELMQ__LINKS; l++) {
		if (l->use == RELMQ__LINK_CLOSED)
			continue;

		unsigned searches = l->sender.searches;
		if (relmq__sender_pump(&l->sender, &err) != RELMQ_OK)
			lose(l, &err);
		else if (l->sender.searches != searches)
			p->recall(p->arg);

		if (l->use != RELMQ__LINK_CLOSED && l->sender.window.count == 0)
			retire_idle(l);
	}

	if (open_links(p) == 0)
		(void) relmq__pool_grow(p);
}

void relmq__link_publish(relmq__link *l, relmq__row *row)
{
	relmq__error err;
	if (l->sender.window.next == 1) /* the channel is new */
		l->sequence = relmq__sequence_begin();
	relmq__sequence_set(row->msg, ++l->sequence, relmq__sender_room(&l->sender));
	if (relmq__sender_publish(&l->sender, &row->item, &err) != RELMQ_OK)
		lose(l, &err);
}

void relmq__link_flush(relmq__link *l)
{
	relmq__error err;
	if (l->use == RELMQ__LINK_CLOSED)
		return;

	if (relmq__sender_flush(&l->sender, &err) != RELMQ_OK)
		lose(l, &err);
}

bool relmq__pool_wait(const relmq__pool *p, int fd, int64_t max_ms)
{
	struct pollfd fds[1 + RELMQ__LINKS] = { { .fd = fd, .events = POLLIN } };
	nfds_t count = 1;
	int64_t ms = relmq__min(max_ms, p->opening.link != NULL ? OPENING_MS : IDLE_MS);
	int64_t retry_ms = relmq__outage_wait_ms(&p->outage);

	for (const relmq__link *l = p->links; l < p->links + RELMQ__LINKS; l++) {
		if (l->use == RELMQ__LINK_CLOSED)
			continue;
		fds[count++] = (struct pollfd){ .fd = relmq__conn_fd(&l->sender.conn), .events = POLLIN };
		ms = relmq__min(ms, relmq__sender_sleep_ms(&l->sender));
	}

	(void) poll(fds, count, (int) (retry_ms > 0 ? relmq__min(ms, retry_ms) : ms));
	return (fds[0].revents & POLLIN) != 0;
}
