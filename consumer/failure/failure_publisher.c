/* consumer/failure/failure_publisher.c - keeps failed messages in a list, and sends each when its destination is
 * ready. */
#include "consumer/failure/failure_publisher.h"

#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/outage.h"
#include "consumer/failure/parking.h"
#include "consumer/failure/parts.h"
#include "mq/window.h"

enum {
	WINDOW = 100,
	WINDOW_BYTES = 8 << 20,
	CONFIRM_TIMEOUT_MS = 30000,
	RECHECK_MS = 2000,      /* the wait for a confirm from a destination that may be the silent one */
	PROBE_MS = 1000,        /* the wait for a confirm from a silent destination; doubles each time */
	PROBE_MAX_MS = 10000,   /* the longest such wait, because all other messages wait meanwhile */
	PROBE_PAUSE_FACTOR = 4, /* the pause between probes of a silent destination, in multiples of their waits */
	CRASH_MS = 5000,        /* a connection that ends this long after a publish is not blamed on the message */
	NACKS_MS = 10000,       /* of nacks without a confirm until the connection is replaced; doubles each time */
	NACKS_MAX_MS = 300000,
	IDLE_MS = 200
};

static const relmq__pause_rules pause_rules = { .after = 1, .first_ms = 100, .max_ms = 5000, .shorter_percent = 50 };

TAILQ_HEAD(relmq__waiting, relmq_delivery);

/* A parking queue. */
typedef struct destination {
	relmq__window window; /* paused while the queue is full, missing or silent; narrow while it may be silent */
	relmq__outage outage; /* logs the pauses of `window` */
	int64_t timeout_ms;   /* the wait for a silent queue's next confirm; 0: not silent */
	uint64_t confirmed;
} destination;

typedef struct failure_publisher {
	const relmq__failure_publisher_env *env;
	relmq__sender sender;
	relmq__unsendable unsendable;
	relmq__outage broker;          /* of the connection to the broker */
	destination *destinations;     /* by index of the work queue */
	struct relmq__waiting waiting; /* the deliveries that are not in flight, in order */
	size_t count;
	relmq_delivery *last_isolated;        /* the last of the isolated deliveries at the front of `waiting` */
	bool drains;                          /* the next delivery is isolated, and waits until nothing is in flight */
	int64_t nacked_from_ms, nacked_to_ms; /* the first and the last nack since a confirm; 0: none */
	int64_t nacks_ms;                     /* a run of nacks this long replaces the connection */
	int64_t followed_ms;                  /* see relmq__left_node_follow() */
} failure_publisher;

static void put_back(failure_publisher *p, relmq_delivery *d)
{
	TAILQ_INSERT_TAIL(&p->waiting, d, link);
	p->count++;
}

/* Puts a delivery at the front, behind those put there before. One of them ended the channel or got no answer, so they
 * go before all other deliveries, isolated, until the cause is known. */
static void put_first(failure_publisher *p, relmq_delivery *d)
{
	if (p->last_isolated != NULL)
		TAILQ_INSERT_AFTER(&p->waiting, p->last_isolated, d, link);
	else
		TAILQ_INSERT_HEAD(&p->waiting, d, link);
	p->last_isolated = d;
	p->count++;
}

static void take_out(failure_publisher *p, relmq_delivery *d)
{
	if (p->last_isolated == d)
		p->last_isolated = TAILQ_PREV(d, relmq__waiting, link);
	TAILQ_REMOVE(&p->waiting, d, link);
	p->count--;
}

static relmq_delivery *take(failure_publisher *p)
{
	relmq_delivery *d = TAILQ_FIRST(&p->waiting);
	if (d != NULL)
		take_out(p, d);
	return d;
}

static destination *destination_of(const failure_publisher *p, const relmq_delivery *d)
{
	return &p->destinations[d->queue_index];
}

/* The time until the delivery may be sent. */
static int64_t wait_ms(const failure_publisher *p, const relmq_delivery *d)
{
	int64_t own_ms = d->not_before_ms - relmq__now_ms();
	int64_t all_ms = relmq__window_wait_ms(&destination_of(p, d)->window);
	return relmq__max(own_ms, all_ms);
}

static bool has_room(const failure_publisher *p, const relmq_delivery *d)
{
	return relmq__window_room(&destination_of(p, d)->window) > 0;
}

/* Did the channel or the connection end right after the message was sent, so that the message may be the cause? */
static bool is_crash(const failure_publisher *p, const relmq__item *item, relmq__outcome outcome)
{
	if (outcome == RELMQ__UNKNOWN)
		return !item->overdue && !p->sender.blocked && relmq__now_ms() - item->sent_ms < CRASH_MS;
	return item->refusal == RELMQ__REFUSED_CHANNEL && item->code != AMQP_NOT_FOUND &&
	    item->code != AMQP_ACCESS_REFUSED;
}

static void note_crash(const destination *to, relmq_delivery *d)
{
	int64_t now_ms = relmq__now_ms();
	if (!relmq__crashes_note(&d->failure.crashes, to->confirmed, now_ms)) {
		d->not_before_ms = now_ms + relmq__crashes_pause_ms(&d->failure.crashes);
		return;
	}

	relmq__delivery_move(d, RELMQ__DELIVERY_UNSENDABLE);
	if (d->item.reason[0] == '\0')
		(void) snprintf(d->item.reason, sizeof(d->item.reason), "the connection ended %u times over it",
		    d->failure.crashes.count);
}

/* When one silent destination answers again, the others may, too: each gets one try at once. */
static void note_answer(failure_publisher *p, destination *to)
{
	to->window.narrow = 0;
	if (to->timeout_ms == 0)
		return;
	to->timeout_ms = 0;
	for (size_t i = 0; i < p->env->queue_count; i++)
		if (p->destinations[i].timeout_ms != 0)
			p->destinations[i].window.until_ms = 0;
}

static void note_confirm(destination *to)
{
	to->confirmed++;
	if (relmq__window_wait_ms(&to->window) > 0) /* paused: this message was sent together with a refused one */
		return;
	relmq__window_resume(&to->window);
	relmq__outage_over(&to->outage);
}

static void note_refusal(destination *to, const relmq_delivery *d)
{
	const relmq__item *item = &d->item;
	relmq__error err;
	(void) relmq__fail_from(&err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, item->code,
	    "%.*s refused message %s: %s", (int) item->routing_key.len, (const char *) item->routing_key.bytes,
	    relmq_delivery_id(d), item->reason);
	if (relmq__window_refused(&to->window, &pause_rules, relmq__window_wait_ms(&to->window) == 0))
		relmq__outage_failed(&to->outage, &err);
}

/* The message was isolated, so its destination is the cause: that queue has no leader or no majority, and delays the
 * confirms of all later messages. */
static void note_silence(failure_publisher *p, destination *to, const relmq_delivery *d)
{
	const relmq__item *item = &d->item;
	int64_t longer = to->timeout_ms > 0 ? 2 * to->timeout_ms : PROBE_MS;
	int64_t all_ms = 0;
	relmq__error err;

	to->timeout_ms = relmq__min(longer, PROBE_MAX_MS);
	for (size_t i = 0; i < p->env->queue_count; i++)
		all_ms += p->destinations[i].timeout_ms;

	(void) relmq__fail_from(&err, RELMQ_ETIMEDOUT, RELMQ_F_RETRY, RELMQ_FROM_AMQP, RELMQ_ETIMEDOUT,
	    "%.*s gives no answer, message %s waits: has it a leader?", (int) item->routing_key.len,
	    (const char *) item->routing_key.bytes, relmq_delivery_id(d));
	relmq__outage_failed(&to->outage, &err);

	(void) relmq__window_refused(&to->window, &pause_rules, true);
	to->window.until_ms = relmq__now_ms() + PROBE_PAUSE_FACTOR * all_ms;
}

static void note_nack_or_confirm(failure_publisher *p, const relmq__item *item, relmq__outcome outcome)
{
	if (outcome == RELMQ__CONFIRMED) {
		p->nacked_from_ms = p->nacked_to_ms = 0;
		p->nacks_ms = NACKS_MS;
	} else if (outcome == RELMQ__REFUSED && item->refusal == RELMQ__REFUSED_NACK) {
		p->nacked_to_ms = relmq__now_ms();
		if (p->nacked_from_ms == 0)
			p->nacked_from_ms = p->nacked_to_ms;
	}
}

static void on_outcome(void *arg, relmq__item *item, relmq__outcome outcome)
{
	failure_publisher *p = arg;
	relmq_delivery *d = (relmq_delivery *) item;
	destination *to = destination_of(p, d);
	bool silent = outcome == RELMQ__UNKNOWN && item->overdue && item->silent;

	assert(to->window.in_flight > 0);
	to->window.in_flight--;
	note_nack_or_confirm(p, item, outcome);
	if (outcome != RELMQ__UNKNOWN)
		note_answer(p, to);
	else if (item->late)
		to->window.narrow = 1;

	/* The receiver may ack the original only when its copy is safe. Without a confirm the message stays with this
	 * thread, which sends it again, or gives it up as UNSENDABLE. */
	if (outcome == RELMQ__CONFIRMED) {
		RELMQ_FAIL_POINT("consumer.forwarded");
		relmq__parking_log(&p->env->queues[d->queue_index], d);
		note_confirm(to);
		relmq__delivery_move(d, RELMQ__DELIVERY_FORWARDED);
		relmq__mailboxes_finish(p->env->mailboxes, d);
		relmq__mailboxes_wake_receiver(p->env->mailboxes);
		return;
	}

	if (outcome == RELMQ__REFUSED && item->permanent)
		relmq__delivery_move(d, RELMQ__DELIVERY_UNSENDABLE);
	else if (is_crash(p, item, outcome))
		note_crash(to, d);
	else if (outcome == RELMQ__REFUSED)
		note_refusal(to, d);
	if (silent)
		note_silence(p, to, d);

	relmq__bodies_store(&p->env->mailboxes->bodies, d);
	if (outcome == RELMQ__UNKNOWN && !silent)
		put_first(p, d);
	else
		put_back(p, d);
}

static void drop(failure_publisher *p, relmq_delivery *d)
{
	relmq__delivery_move(d, RELMQ__DELIVERY_DROPPED);
	p->env->stats->dropped++;
	relmq__mailboxes_finish(p->env->mailboxes, d);
	relmq__mailboxes_wake_receiver(p->env->mailboxes);
}

static void accept_new(failure_publisher *p)
{
	for (relmq_delivery *d; (d = relmq__queue_pop(p->env->mailboxes->to_failure_publisher)) != NULL;) {
		d->not_before_ms = 0;
		put_back(p, d);
	}
}

/* Whether nothing can be published now, for lack of a connection or because of a broker alarm. */
static bool stuck(const failure_publisher *p)
{
	return !relmq__sender_is_open(&p->sender) || p->sender.blocked;
}

/* Drops deliveries whose channel is gone, and, at a stop, those that cannot be sent now. The broker redelivers them. A
 * stop does not wait for confirms during an alarm, which may last long. */
static void drop_stale(failure_publisher *p)
{
	bool stopping = atomic_load(&p->env->control->draining), all = stopping && stuck(p);
	if (all && p->sender.blocked)
		relmq__sender_lost(&p->sender);

	for (relmq_delivery *d = TAILQ_FIRST(&p->waiting), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, link);
		bool would_delay_stop = all || (stopping && wait_ms(p, d) > 0);
		bool is_redelivered = d->row.key_batch == NULL && relmq__delivery_channel_gone(d);
		if (!would_delay_stop && !is_redelivered)
			continue;

		take_out(p, d);
		drop(p, d);
	}
}

/* A message for a silent queue delays the confirms of all later messages on the channel. So a message that may be for
 * such a queue is isolated, and gets a short time-out, because all other messages wait meanwhile. */
static relmq_code send(failure_publisher *p, relmq_delivery *d, relmq__error *err)
{
	destination *to = destination_of(p, d);

	d->item.timeout_ms = to->timeout_ms;
	if (d->item.timeout_ms == 0 && relmq__crashes_isolate(&d->failure.crashes))
		d->item.timeout_ms = CONFIRM_TIMEOUT_MS;
	if (d->item.timeout_ms == 0 && to->window.narrow != 0)
		d->item.timeout_ms = RECHECK_MS;

	p->drains = !relmq__sender_takes(&p->sender, &d->item);
	if (p->drains) {
		put_first(p, d);
		return RELMQ_OK;
	}

	to->window.in_flight++;
	return relmq__sender_publish(&p->sender, &d->item, err);
}

static void park(failure_publisher *p, relmq_delivery *d)
{
	if (!relmq__unsendable_park(&p->unsendable, &p->env->queues[d->queue_index], d))
		put_back(p, d);
}

static relmq_code publish(failure_publisher *p, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	p->drains = false;

	/* Each delivery is tried at most once a turn, because a refusal puts it back. */
	for (size_t left = p->count; left > 0 && code == RELMQ_OK; left--) {
		if (p->drains || !relmq__sender_ready(&p->sender))
			break;
		relmq_delivery *d = take(p);
		if (d == NULL)
			break; /* the other deliveries were dropped meanwhile */

		if (wait_ms(p, d) > 0 || !has_room(p, d))
			put_back(p, d);
		else if (!relmq__mailboxes_load_body(p->env->mailboxes, d))
			drop(p, d);
		else if (d->state == RELMQ__DELIVERY_UNSENDABLE)
			park(p, d);
		else if (relmq__failed_address(d, &p->sender))
			code = send(p, d, err);
		else
			put_back(p, d);
	}

	return code;
}

/* A node that is cut off from its cluster either confirms nothing, which the sender notices, or nacks everything. A
 * full queue nacks on every node, so each move without a confirm doubles the wait for the next. */
static void replace_if_refusing(failure_publisher *p)
{
	if (p->nacked_to_ms - p->nacked_from_ms < p->nacks_ms || p->sender.window.count > 0)
		return;

	relmq__sender_close(&p->sender);
	relmq__hosts_leave(&p->sender.conn.hosts);
	p->nacked_from_ms = p->nacked_to_ms = 0;
	p->nacks_ms = relmq__min(2 * p->nacks_ms, NACKS_MAX_MS);
}

static relmq_code turn(failure_publisher *p, relmq__error *err)
{
	relmq__left_node_follow(&p->env->mailboxes->left_node, &p->sender, &p->followed_ms);
	replace_if_refusing(p);

	if (!relmq__sender_is_open(&p->sender)) {
		if (relmq__outage_wait_ms(&p->broker) > 0 || (p->count == 0 && atomic_load(&p->env->control->draining)))
			return RELMQ_OK;

		relmq_code code =
		    relmq__sender_open(&p->sender, p->env->rabbitmq, "relmq-consumer failure publisher", err);
		if (code == RELMQ_OK)
			code = relmq__left_node_check(&p->env->mailboxes->left_node, &p->sender, err);
		if (code != RELMQ_OK)
			return code;
		relmq__outage_over(&p->broker);
	}

	relmq_code code = relmq__sender_pump(&p->sender, err);
	return code == RELMQ_OK ? publish(p, err) : code;
}

static void show_state(const failure_publisher *p)
{
	relmq__totals *stats = p->env->stats;
	bool up = relmq__sender_is_open(&p->sender), refusing = false;
	for (size_t i = 0; i < p->env->queue_count; i++)
		refusing = refusing || p->destinations[i].window.paused;
	atomic_store(&stats->ladder_up, up);
	atomic_store(&stats->ladder_blocked, up && p->sender.blocked);
	atomic_store(&stats->ladder_refusing, refusing);
}

/* The time until the first waiting delivery may be sent, at most `max_ms`. */
static int64_t due_ms(const failure_publisher *p, int64_t max_ms)
{
	const relmq_delivery *d = NULL;
	TAILQ_FOREACH (d, &p->waiting, link) {
		int64_t wait = wait_ms(p, d);
		if (wait > 0 || has_room(p, d)) /* without room, the outcome of a message in flight wakes the thread */
			max_ms = relmq__min(wait, max_ms);
		if (max_ms <= 0)
			break;
	}
	return max_ms;
}

static void wait_for_work(failure_publisher *p)
{
	struct pollfd fds[2] = {
		{ .fd = relmq__queue_fd(p->env->mailboxes->to_failure_publisher), .events = POLLIN },
		{ .fd = relmq__conn_fd(&p->sender.conn), .events = POLLIN },
	};

	int64_t wait = relmq__outage_wait_ms(&p->broker);
	if (relmq__sender_is_open(&p->sender))
		wait = relmq__sender_sleep_ms(&p->sender);
	else if (wait == 0) /* closed at a stop, and not opened again */
		wait = IDLE_MS;
	wait = due_ms(p, wait);

	/* Only an event on the socket can make room in the sender's window, so do not spin. */
	bool is_full = p->drains || !relmq__sender_ready(&p->sender);
	if (p->count > 0 && wait == 0 && is_full)
		wait = IDLE_MS;

	(void) poll(fds, 2, wait < IDLE_MS ? (int) wait : IDLE_MS);
	relmq__queue_clear_wake(p->env->mailboxes->to_failure_publisher);
}

static bool init(failure_publisher *p, const relmq__failure_publisher_env *e)
{
	memset(p, 0, sizeof(*p));
	p->env = e;
	p->nacks_ms = NACKS_MS;
	p->unsendable = (relmq__unsendable){ .mailboxes = e->mailboxes, .sessions = e->sessions };
	p->broker = (relmq__outage) RELMQ__OUTAGE_INIT("failure publisher", "rabbitmq");
	p->broker.where = p->sender.conn.hosts.text;

	p->destinations = calloc(e->queue_count, sizeof(*p->destinations));
	for (size_t i = 0; p->destinations != NULL && i < e->queue_count; i++) {
		p->destinations[i].outage =
		    (relmq__outage) RELMQ__OUTAGE_INIT("failure publisher", "the parking queue");
		p->destinations[i].outage.where = e->queues[i].settings->queue;
	}

	TAILQ_INIT(&p->waiting);

	p->sender.max_count = WINDOW;
	p->sender.max_bytes = WINDOW_BYTES;
	p->sender.confirm_timeout_ms = CONFIRM_TIMEOUT_MS;
	p->sender.outcome = on_outcome;
	p->sender.arg = p;
	p->sender.subject = "failure publisher";
	p->sender.has_breakers = true;

	return p->destinations != NULL && relmq__sender_init(&p->sender);
}

void *relmq__failure_publisher_main(void *arg)
{
	const relmq__failure_publisher_env *e = arg;
	failure_publisher p;
	relmq__error err = { RELMQ_ENOMEM, RELMQ_F_FATAL, RELMQ_FROM_LIB, 0, "", "out of memory" };

	if (!init(&p, e)) {
		free(p.destinations);
		relmq__control_fail(e->control, &err);
		return NULL;
	}

	relmq__loop_begin("failure publisher");
	while (!atomic_load(&e->control->quit)) {
		relmq__loop_turn();
		accept_new(&p);
		drop_stale(&p);

		if (turn(&p, &err) != RELMQ_OK) {
			relmq__sender_lost(&p.sender);
			relmq__reporter_sender_failed(e->reporter, &err);
			relmq__outage_failed(&p.broker, &err);
		}

		show_state(&p);
		for (size_t i = 0; i < e->queue_count; i++)
			relmq__work_queue_tick_logs(&e->queues[i]);
		wait_for_work(&p);
	}

	relmq__loop_end();

	if (p.sender.window.count == 0)
		relmq__sender_close(&p.sender);
	else
		relmq__sender_lost(&p.sender); /* no time is left to wait for confirms */

	accept_new(&p);
	for (relmq_delivery *d; (d = take(&p)) != NULL;)
		drop(&p, d);
	show_state(&p);

	relmq__sender_free(&p.sender);
	relmq__unsendable_free(&p.unsendable);
	free(p.destinations);
	return NULL;
}
