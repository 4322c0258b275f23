/* publisher/store/breaker.c - opens breakers after refusals, sends probes, and releases held rows. */
#include "publisher/store/breaker.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "mq/pause.h"
#include "json/write.h"

enum {
	BREAKERS_MAX = 256, /* destinations that are watched at once           */
	NAME_MAX_BYTES = 255,
	RELEASE_MS = 100, /* between two releases of rows, until a scan brings a probe */
	FORBIDDEN_KEYS = 3,
	JITTER_PERCENT = 20,
	CHECK_MS = 3000, /* between two checks that the table still has rows for the destination */
	FORBIDDEN = 403,
	NOT_FOUND = 404
};

typedef enum scope { EXACT, EXCHANGE, SCOPES } scope;  /* a destination; all of its exchange */
typedef enum evidence { NOTHING, GOOD, BAD } evidence; /* what an outcome says of a scope     */

struct relmq__breaker {
	uint64_t destination; /* hash */
	scope scope;
	relmq__pause pause;
	bool vacant;       /* no rows are left: the breaker counts as closed, but the next row finds the pause */
	uint64_t last_key; /* the destination of the last refused row */
	int64_t since_ms;  /* when the breaker opened; before that, the last refusal */
	int64_t release_at_ms;
	int64_t seen_ms;    /* when a row of the destination was last seen or released */
	relmq__marks marks; /* held rows of this destination */
	size_t release;     /* rows to release next; doubles while no released row is seen again */
	bool silent;        /* the destination gave no answer */
	char exchange[NAME_MAX_BYTES + 1], routing_key[NAME_MAX_BYTES + 1]; /* for people */
	char reason[RELMQ__REFUSAL_MAX];
};

bool relmq__breakers_init(relmq__breakers *b, const relmq__publisher_settings *settings)
{
	memset(b, 0, sizeof(*b));
	b->settings = settings;
	return relmq__idset_init(&b->held, 64);
}

void relmq__breakers_free(relmq__breakers *b)
{
	for (size_t i = 0; i < b->count; i++)
		relmq__marks_free(&b->all[i].marks);
	free(b->all);
	relmq__idset_free(&b->held);
	memset(b, 0, sizeof(*b));
}

/* --- finding a breaker ------------------------------------------------------------- */

static uint64_t destination_of(const relmq__row *row, scope of)
{
	return of == EXACT ? relmq__destination_hash(row->item.exchange, row->item.routing_key)
	                   : relmq__exchange_hash(row->item.exchange);
}

static bool is_open(const relmq__breaker *k)
{
	return k->pause.paused && !k->vacant;
}

static relmq__breaker *find(const relmq__breakers *b, uint64_t destination)
{
	for (size_t i = 0; i < b->count; i++)
		if (b->all[i].destination == destination)
			return &b->all[i];
	return NULL;
}

static void copy_name(char out[NAME_MAX_BYTES + 1], amqp_bytes_t name)
{
	size_t n = name.len < NAME_MAX_BYTES ? name.len : NAME_MAX_BYTES;
	if (n > 0)
		memcpy(out, name.bytes, n);
	out[n] = '\0';
}

/* A free place, or else that of the closed breaker with the oldest refusal. */
static relmq__breaker *make_room(relmq__breakers *b)
{
	relmq__breaker *oldest = NULL;
	if (b->all == NULL)
		b->all = calloc(BREAKERS_MAX, sizeof(*b->all));
	if (b->all == NULL || b->count < BREAKERS_MAX)
		return b->all != NULL ? &b->all[b->count++] : NULL;
	for (size_t i = 0; i < b->count; i++)
		if (!is_open(&b->all[i]) && (oldest == NULL || b->all[i].since_ms < oldest->since_ms))
			oldest = &b->all[i];
	return oldest;
}

/* NULL: open breakers take all places, and this destination gets no breaker. */
static relmq__breaker *watch(relmq__breakers *b, const relmq__row *row, scope of)
{
	uint64_t destination = destination_of(row, of);
	relmq__breaker *k = find(b, destination);
	if (k != NULL || (k = make_room(b)) == NULL)
		return k;
	relmq__marks_free(&k->marks);
	memset(k, 0, sizeof(*k));
	k->destination = destination;
	k->scope = of;
	copy_name(k->exchange, row->item.exchange);
	copy_name(k->routing_key, row->item.routing_key);
	return k;
}

static void forget(relmq__breakers *b, relmq__breaker *k)
{
	relmq__marks_free(&k->marks);
	*k = b->all[--b->count];
	memset(&b->all[b->count], 0, sizeof(*k));
}

static uint64_t mark_of(const relmq__row *row)
{
	return relmq__held_mark(row->id, row->key_hash);
}

/* --- holding ----------------------------------------------------------------------- */

/* The destination still has rows. */
static void note_row(relmq__breakers *b, relmq__breaker *k)
{
	if (k->vacant) {
		k->vacant = false;
		b->open++;
	}
	k->release = 1;
	k->release_at_ms = relmq__earlier(k->pause.until_ms, relmq__now_ms() + CHECK_MS);
	k->seen_ms = relmq__now_ms();
}

static void hold(relmq__breakers *b, relmq__breaker *k, uint64_t mark)
{
	b->total_held += relmq__marks_hold(&k->marks, &b->held, mark);
}

static bool is_forbidden(const relmq__item *item)
{
	return item->refusal == RELMQ__REFUSED_CHANNEL && item->code == FORBIDDEN;
}

/* --- states ------------------------------------------------------------------------ */

/* The destination's name for log lines. */
static const char *name_of(const relmq__breaker *k, char *out, size_t size)
{
	if (k->scope == EXCHANGE)
		(void) snprintf(out, size, "exchange \"%s\"", k->exchange);
	else
		(void) snprintf(out, size, "exchange \"%s\" routing key \"%s\"", k->exchange, k->routing_key);
	return out;
}

static void open_up(relmq__breakers *b, relmq__breaker *k)
{
	char name[2 * NAME_MAX_BYTES + 40];
	b->open++;
	LOG_WARN("breaker",
	    "%s is paused after %llu refusal%s (%s): its rows wait and are charged nothing, one"
	    " tries again in %lld ms",
	    name_of(k, name, sizeof(name)), (unsigned long long) k->pause.refusals, k->pause.refusals == 1 ? "" : "s",
	    k->reason, (long long) k->pause.length_ms);
}

static void close_down(relmq__breakers *b, relmq__breaker *k)
{
	char name[2 * NAME_MAX_BYTES + 40];
	if (is_open(k)) {
		LOG_INFO("breaker", "%s accepts messages again after %lld ms, %zu rows waited",
		    name_of(k, name, sizeof(name)), (long long) (relmq__now_ms() - k->since_ms), k->marks.count);
		b->open--;
		relmq__marks_release(&k->marks, &b->held, SIZE_MAX);
	}
	forget(b, k);
}

static void vacate(relmq__breakers *b, relmq__breaker *k)
{
	char name[2 * NAME_MAX_BYTES + 40];
	k->vacant = true;
	b->open--;
	LOG_INFO("breaker", "%s is no longer paused: no row waits for it", name_of(k, name, sizeof(name)));
}

bool relmq__breakers_keep(relmq__breakers *b, const relmq__row *row)
{
	for (scope i = EXACT; b->count > 0 && i < SCOPES; i++) {
		relmq__breaker *k = find(b, destination_of(row, i));
		if (k == NULL || !k->pause.paused)
			continue;
		note_row(b, k);
		if (!relmq__pause_admits(&k->pause)) {
			hold(b, k, mark_of(row));
			return true;
		}
	}
	return false;
}

bool relmq__breakers_admit(relmq__breakers *b, relmq__row *row)
{
	if (relmq__breakers_keep(b, row))
		return false;
	for (scope i = EXACT; b->open > 0 && i < SCOPES; i++) {
		relmq__breaker *k = find(b, destination_of(row, i));
		if (k != NULL && relmq__pause_probe(&k->pause, mark_of(row)) && k->silent)
			row->silent_probe = true;
	}
	return true;
}

bool relmq__breakers_paused(const relmq__breakers *b, const relmq__row *row)
{
	for (scope i = EXACT; i < SCOPES; i++) {
		const relmq__breaker *k = find(b, destination_of(row, i));
		if (k != NULL && k->pause.paused)
			return true;
	}
	return false;
}

void relmq__breakers_release(relmq__breakers *b, const uint64_t *marks, size_t count)
{
	for (size_t i = 0; i < count; i++)
		relmq__idset_remove(&b->held, marks[i]);
	for (size_t i = 0; i < b->count; i++)
		relmq__marks_prune(&b->all[i].marks, &b->held);
}

/* One such refusal is enough: a missing right is no row's fault, and each try of a silent destination costs a wait. */
static bool is_certain(const relmq__item *item)
{
	return is_forbidden(item) || (item->overdue && item->silent);
}

/* A right may be missing for one routing key only, so a few keys must be forbidden before their exchange is paused.
 * The pauses for a missing right do not grow: an administrator is probably at work. */
static relmq__pause_rules rules_for(const relmq__breakers *b, const relmq__breaker *k, const relmq__item *item)
{
	relmq__pause_rules rules = {
		.after = (uint64_t) b->settings->breaker_after,
		.first_ms = b->settings->breaker_pause_ms,
		.max_ms = b->settings->breaker_pause_max_ms,
		.shorter_percent = JITTER_PERCENT,
		.longer_percent = JITTER_PERCENT,
	};
	if (is_certain(item))
		rules.after = k->scope == EXACT ? 1 : FORBIDDEN_KEYS;
	if (is_forbidden(item))
		rules.max_ms = relmq__earlier(rules.first_ms, rules.max_ms);
	return rules;
}

static void count_refusal(const relmq__breakers *b, relmq__breaker *k, const relmq__row *row)
{
	relmq__pause_rules rules = rules_for(b, k, &row->item);
	uint64_t key = destination_of(row, EXACT);
	if (k->scope == EXCHANGE && is_forbidden(&row->item) && key == k->last_key)
		k->pause.refusals--; /* the same forbidden routing key counts once for its exchange */
	k->last_key = key;
	(void) relmq__pause_refused(&k->pause, &rules, mark_of(row));
}

static const char no_answer[] = "no answer: has its queue a leader?";

static bool on_refused(relmq__breakers *b, relmq__breaker *k, const relmq__row *row)
{
	bool was_closed = !k->pause.paused;
	bool forbidden = is_forbidden(&row->item);
	count_refusal(b, k, row);
	note_row(b, k);
	k->silent = row->item.overdue;
	(void) snprintf(k->reason, sizeof(k->reason), "%s", row->item.overdue ? no_answer : row->item.reason);
	if (was_closed) {
		k->since_ms = relmq__now_ms();
		if (k->pause.paused)
			open_up(b, k);
	}
	if (was_closed && !forbidden)
		return true; /* the row that opens the breaker is charged like those before */
	if (k->pause.paused && !row->notice)
		hold(b, k, mark_of(row));
	return false;
}

/* A missing exchange is missing for every routing key. A return or a nack proves that the exchange exists. Other
 * refusals, except a missing right, are the row's own fault. */
static evidence judge(const relmq__row *row, relmq__outcome outcome, scope of)
{
	const relmq__item *item = &row->item;
	if (outcome == RELMQ__CONFIRMED)
		return GOOD;
	if (outcome == RELMQ__UNKNOWN)
		return item->overdue && of == EXACT ? BAD : NOTHING;
	if (item->refusal == RELMQ__REFUSED_LOCAL)
		return NOTHING;
	if (item->refusal != RELMQ__REFUSED_CHANNEL)
		return of == EXCHANGE ? GOOD : BAD;
	return is_forbidden(item) || (item->code == NOT_FOUND && of == EXCHANGE) ? BAD : NOTHING;
}

static bool note_outcome(relmq__breakers *b, const relmq__row *row, relmq__outcome outcome, scope of)
{
	evidence v = judge(row, outcome, of);
	if (b->count == 0 && v != BAD)
		return true;
	bool never = b->settings->breaker_after == 0 && !is_certain(&row->item);
	relmq__breaker *k = v == BAD && !never ? watch(b, row, of) : find(b, destination_of(row, of));
	if (k == NULL)
		return true;
	if (v == BAD)
		return on_refused(b, k, row);
	if (v == GOOD)
		close_down(b, k);
	else
		relmq__pause_undecided(&k->pause, mark_of(row));
	return true;
}

bool relmq__breakers_outcome(relmq__breakers *b, const relmq__row *row, relmq__outcome outcome)
{
	bool charged = note_outcome(b, row, outcome, EXCHANGE);
	return note_outcome(b, row, outcome, EXACT) && charged;
}

void relmq__breakers_tick(relmq__breakers *b)
{
	if (b->open == 0)
		return;
	int64_t now = relmq__now_ms();
	for (size_t i = 0; i < b->count; i++) {
		relmq__breaker *k = &b->all[i];
		if (!is_open(k) || k->pause.probing || now < k->release_at_ms)
			continue;
		k->release_at_ms = now + RELEASE_MS;
		if (k->marks.count > 0) {
			/* At random, so that a row which is itself at fault is not the probe for ever. */
			relmq__marks_release_any(&k->marks, &b->held, k->release);
			k->release *= 2;
			k->seen_ms = now;
		} else if (now - k->seen_ms >= CHECK_MS) {
			vacate(b, k);
		}
	}
}

void relmq__breakers_json(const relmq__breakers *b, relmq__buf *out, size_t max)
{
	int64_t now = relmq__now_ms();
	relmq__json_array(out, NULL);
	for (size_t i = 0; i < b->count && max > 0; i++) {
		const relmq__breaker *k = &b->all[i];
		if (!is_open(k))
			continue;
		relmq__json_object(out, NULL);
		relmq__json_string(out, "exchange", k->exchange);
		relmq__json_string(out, "routing_key", k->scope == EXACT ? k->routing_key : NULL);
		relmq__json_string(out, "reason", k->reason);
		relmq__json_uint(out, "held", k->marks.count);
		relmq__json_int(out, "open_ms", now - k->since_ms);
		relmq__json_int(out, "next_probe_ms", relmq__pause_wait_ms(&k->pause));
		relmq__json_end_object(out);
		max--;
	}
	relmq__json_end_array(out);
}
