/* dlx/parking/resend.c - feeds the sender or the append, repeats the messages in doubt, and gives up destinations that
 * refuse. */
#include "dlx/parking/resend.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/sentence.h"
#include "dlx/ladder/ladder.h"
#include "records/homes/broker_row.h"

enum { WINDOW = 1000, WINDOW_BYTES = 8 << 20, CONFIRM_TIMEOUT_MS = 30000, TICK_MS = 100, ID_BYTES = 255 };

/* A replay sends no probes: a destination that is paused once is given up for the rest of the run. */
static const relmq__pause_rules pause_rules = { .after = 10 };

typedef struct relmq__sent {
	relmq__item item; /* must be first: on_outcome() casts the item to this struct */
	relmq__msg *msg;
	uint64_t tag, target;
	struct relmq__sent *next;
} sent;

static void free_sent(sent *s)
{
	relmq__msg_free(s->msg);
	free(s);
}

static uint64_t hash_of(const relmq__address *a)
{
	return relmq__hash(a->exchange.bytes, a->exchange.len) ^
	    relmq__hash(a->routing_key.bytes, a->routing_key.len) >> 1;
}

static bool stopped(const relmq__resend *r)
{
	return r->stop != NULL && *r->stop;
}

/* --- outcomes ----------------------------------------------------------------------------- */

static void note_taken(relmq__resend *r, uint64_t target)
{
	size_t row = target % RELMQ__RESEND_ROWS;
	if (r->rows[row].target == target)
		relmq__window_resume(&r->rows[row].window);
}

/* Counts a refusal, and gives the destination up after ten in a row. Without memory to note that, its other messages
 * are sent and refused one by one. */
static void note_refused(relmq__resend *r, const sent *s)
{
	size_t row = s->target % RELMQ__RESEND_ROWS;
	char exchange[256], key[256];

	r->refused++;
	if (r->refusal.code == RELMQ_OK)
		(void) relmq__fail_from(&r->refusal, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, s->item.code, "%s",
		    relmq__sentence_of("%s%s%s %s did not take it%s: %s%s",
		        s->item.exchange.len > 0 ? "exchange " : "queue",
		        relmq__bytes_text(s->item.exchange, exchange, sizeof(exchange)),
		        s->item.exchange.len > 0 ? ", routing key" : "",
		        relmq__bytes_text(s->item.routing_key, key, sizeof(key)), r->parks ? "" : " back",
		        s->item.reason, r->parks ? "" : "; it stays parked")
		        .text);

	if (s->item.permanent) /* the message is at fault, not its destination */
		return;

	if (r->rows[row].target != s->target) {
		r->rows[row].target = s->target;
		relmq__window_resume(&r->rows[row].window);
	}
	if (relmq__window_refused(&r->rows[row].window, &pause_rules, false))
		(void) relmq__idset_add(&r->dead, s->target);
}

static void on_outcome(void *arg, relmq__item *item, relmq__outcome outcome)
{
	relmq__resend *r = arg;
	sent *s = (sent *) item;
	r->in_flight--;

	if (outcome == RELMQ__UNKNOWN) {
		s->next = NULL;
		*r->again_end = s;
		r->again_end = &s->next;
		return;
	}

	if (outcome == RELMQ__CONFIRMED) {
		RELMQ_FAIL_POINT("dlx.replayed");
		r->arrived(r->arg, s->tag, s->msg);
		note_taken(r, s->target);
	} else {
		note_refused(r, s);
	}
	free_sent(s);
}

/* --- without a broker ----------------------------------------------------------------------- */

static bool appends(const relmq__resend *r)
{
	return r->appender.db != NULL;
}

static void note_result(relmq__resend *r, sent *s, const relmq__append_item *appended)
{
	relmq__item *item = &s->item;
	item->permanent = appended->result == RELMQ__APPEND_TOO_BIG;
	item->code = appended->result == RELMQ__APPEND_NO_ROUTE ? AMQP_NO_ROUTE : 0;

	if (item->permanent)
		(void) snprintf(item->reason, sizeof(item->reason),
		    "a body of %zu bytes needs a larger max_allowed_packet", item->body.len);
	else
		memcpy(item->reason, appended->reason, sizeof(item->reason));

	on_outcome(r, item, appended->result == RELMQ__APPENDED ? RELMQ__CONFIRMED : RELMQ__REFUSED);
}

/* After a failed append, arrived() is not called, so the messages stay parked, whether or not the COMMIT happened. */
static relmq_code append_batch(relmq__resend *r, relmq__error *err)
{
	size_t count = r->in_flight;
	if (count == 0)
		return RELMQ_OK;

	relmq__append_item *items = calloc(count, sizeof(*items));
	for (size_t i = 0; i < count && items != NULL; i++)
		items[i].msg = r->batch[i]->msg;
	relmq_code code = items != NULL ? relmq__append(&r->appender, items, count, err) : relmq__fail_nomem(err);

	for (size_t i = 0; i < count; i++)
		if (code == RELMQ_OK && items != NULL)
			note_result(r, r->batch[i], &items[i]);
		else
			free_sent(r->batch[i]);

	r->in_flight = r->batch_bytes = 0;
	free(items);
	return code;
}

/* Refuses an id over ID_BYTES, which a row that was changed by hand may have: it would fail the whole batch. */
static relmq_code add_to_batch(relmq__resend *r, sent *s, relmq__error *err)
{
	if (s->msg->props.message_id.len > ID_BYTES) {
		s->item.permanent = true;
		(void) snprintf(s->item.reason, sizeof(s->item.reason), "its id has more than %d bytes", ID_BYTES);
		note_refused(r, s);
		free_sent(s);
		return RELMQ_OK;
	}

	r->batch[r->in_flight++] = s;
	r->batch_bytes += s->item.body.len;
	return r->in_flight == RELMQ__APPEND_MAX || r->batch_bytes >= WINDOW_BYTES ? append_batch(r, err) : RELMQ_OK;
}

/* --- sending ------------------------------------------------------------------------------ */

/* Tries each broker of the list once. */
static relmq_code open_sender(relmq__resend *r, relmq__error *err)
{
	relmq_code code = relmq__sender_open(&r->sender, r->settings, "relmq parked replay", err);
	for (size_t left = r->settings->host_count; code != RELMQ_OK && left > 1; left--)
		code = relmq__sender_open(&r->sender, r->settings, "relmq parked replay", err);
	return code;
}

static relmq_code publish(relmq__resend *r, sent *s, relmq__error *err)
{
	r->in_flight++;
	relmq_code code = relmq__sender_publish(&r->sender, &s->item, err);
	RELMQ_FAIL_POINT("dlx.sent");
	return code;
}

static sent *take_again(relmq__resend *r)
{
	sent *s = r->again;
	r->again = s->next;
	if (r->again == NULL)
		r->again_end = &r->again;
	return s;
}

static relmq_code publish_again(relmq__resend *r, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK && r->again != NULL) {
		bool dead = relmq__idset_has(&r->dead, r->again->target);
		if (!dead && (!relmq__sender_ready(&r->sender) || !relmq__sender_takes(&r->sender, &r->again->item)))
			break;

		sent *s = take_again(r);
		if (dead)
			free_sent(s);
		else
			code = publish(r, s, err);
	}
	return code;
}

/* Takes outcomes, and sends the messages in doubt again. */
static relmq_code tick(relmq__resend *r, relmq__error *err)
{
	relmq_code code = appends(r) ? append_batch(r, err) : relmq__sender_pump(&r->sender, err);
	if (code == RELMQ_OK)
		code = publish_again(r, err);
	r->tended_ms = relmq__now_ms();
	r->meanwhile(r->arg);
	return code;
}

relmq_code relmq__resend_tick(relmq__resend *r, relmq__error *err)
{
	bool due = (appends(r) || relmq__sender_is_open(&r->sender)) && relmq__now_ms() - r->tended_ms >= TICK_MS;
	return due ? tick(r, err) : RELMQ_OK;
}

/* Waits until the broker sends something or the next message is due. */
static void wait_for_work(relmq__resend *r)
{
	int ms = appends(r) ? TICK_MS : relmq__sender_sleep_ms(&r->sender);
	int64_t due_ms = (relmq__rate_wait_us(&r->rate, relmq__now_us()) + 999) / 1000;
	struct pollfd fd = { .fd = appends(r) ? -1 : relmq__conn_fd(&r->sender.conn), .events = POLLIN };
	(void) poll(&fd, 1, (due_ms > 0 || appends(r)) && due_ms < ms ? (int) due_ms : ms);
}

static bool may_go(relmq__resend *r, const sent *s)
{
	bool has_room = appends(r) ||
	    (r->again == NULL && relmq__sender_ready(&r->sender) && relmq__sender_takes(&r->sender, &s->item));
	return has_room && relmq__rate_take(&r->rate, relmq__now_us());
}

static relmq_code send_in_turn(relmq__resend *r, sent *s, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK && !stopped(r) && !relmq__idset_has(&r->dead, s->target)) {
		if (may_go(r, s))
			return appends(r) ? add_to_batch(r, s, err) : publish(r, s, err);

		wait_for_work(r);
		code = appends(r) ? relmq__resend_tick(r, err) : tick(r, err);
	}

	free_sent(s);
	return code;
}

static bool readdress(const relmq__resend *r, relmq__msg *msg, const relmq__address *to)
{
	if (r->parks)
		return relmq__ladder_park_again(msg, to->routing_key);
	if (r->moves)
		return relmq__ladder_move(msg, to->routing_key);
	return relmq__ladder_leave(msg, to->exchange, to->routing_key);
}

relmq_code relmq__resend_one(
    relmq__resend *r, relmq__msg *msg, uint64_t tag, const relmq__address *to, relmq__error *err)
{
	sent *s = calloc(1, sizeof(*s));
	bool ok = readdress(r, msg, to);
	if (s == NULL || !ok) {
		relmq__msg_free(msg);
		free(s);
		return relmq__fail_nomem(err);
	}

	s->msg = msg;
	s->tag = tag;
	s->target = hash_of(to);
	s->item.exchange = msg->exchange;
	s->item.routing_key = msg->routing_key;
	s->item.body = msg->body;
	s->item.props = &msg->props;

	relmq_code code = appends(r) || relmq__sender_is_open(&r->sender) ? RELMQ_OK : open_sender(r, err);
	if (code == RELMQ_OK)
		return send_in_turn(r, s, err);

	free_sent(s);
	return code;
}

bool relmq__resend_is_dead(const relmq__resend *r, const relmq__address *to)
{
	return r->dead.count > 0 && relmq__idset_has(&r->dead, hash_of(to));
}

relmq_code relmq__resend_settle(relmq__resend *r, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	while (code == RELMQ_OK && (r->in_flight > 0 || r->again != NULL)) {
		code = tick(r, err);
		if (code != RELMQ_OK || (r->in_flight == 0 && r->again == NULL))
			break;
		if (r->sender.blocked && stopped(r))
			code = relmq__fail(
			    err, RELMQ_EBROKER, RELMQ_F_RETRY, "stopped while the broker takes no messages (an alarm)");
		else
			wait_for_work(r);
	}

	if (code != RELMQ_OK && !appends(r))
		relmq__sender_lost(&r->sender);
	while (r->again != NULL)
		free_sent(take_again(r));
	return code;
}

/* --- start and end -------------------------------------------------------------------------- */

void relmq__resend_through(relmq__resend *r, const relmq__settings *s, relmq__db *db)
{
	r->settings = &s->rabbitmq;
	if (s->broker == RELMQ__BROKER_NONE)
		r->appender = (relmq__appender){ .db = db, .settings = s };
}

relmq_code relmq__resend_check(const relmq__settings *s, relmq__db *db, relmq__error *err)
{
	relmq__broker_row row;
	relmq_code code = relmq__broker_row_read_alone(db, &row, err);
	if (row.unreadable && s->broker != RELMQ__BROKER_NONE) /* with RabbitMQ, the command needs no right to it */
		return RELMQ_OK;
	if (code != RELMQ_OK || !row.chosen || row.broker == s->broker)
		return code;

	if (s->broker == RELMQ__BROKER_NONE)
		return relmq__broker_row_differs(err);
	return relmq__fail(err, RELMQ_ECONFIG, 0,
	    "this database's messages go through no broker, but the configuration has RabbitMQ: set \"broker\": \"none\","
	    " or first start a relay with RabbitMQ");
}

bool relmq__resend_init(relmq__resend *r)
{
	r->again_end = &r->again;

	r->sender.max_count = WINDOW;
	r->sender.max_bytes = WINDOW_BYTES;
	r->sender.confirm_timeout_ms = CONFIRM_TIMEOUT_MS;
	r->sender.outcome = on_outcome;
	r->sender.arg = r;
	r->sender.subject = "replay";

	return relmq__idset_init(&r->dead, 0) && relmq__sender_init(&r->sender);
}

void relmq__resend_free(relmq__resend *r)
{
	if (relmq__sender_is_open(&r->sender))
		relmq__sender_close(&r->sender);
	while (r->again != NULL)
		free_sent(take_again(r));
	while (appends(r) && r->in_flight > 0)
		free_sent(r->batch[--r->in_flight]);

	relmq__appender_free(&r->appender);
	relmq__sender_free(&r->sender);
	relmq__idset_free(&r->dead);
}
