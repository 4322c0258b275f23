/* outage_world.c - the events of the simulation, and what workers and key schedulers do with the breaker's answers. */
#include "outage_world.h"

#include <criterion/criterion.h>
#include <math.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "consumer/queue/breaker.h"

enum {
	PROCESSES = 3,
	FRONT = 4,     /* waiting messages that a key scheduler has taken */
	SEARCHED = 500 /* waiting messages among which it looks for one that was never called */
};
static const double hour = 3600, tiers[] = { 5, 30, 300 };

typedef struct message {
	TAILQ_ENTRY(message) link;
	struct message *before, *next; /* of its key */
	answer bad, answer;
	double born, arrived, due, ended;
	size_t calls;
	unsigned attempts;
	bool exists, spared, parked, done;
	relmq__failure_history history;
	relmq__call_start start;
	struct process *caller;
} message;
TAILQ_HEAD(messages, message);

typedef struct process {
	relmq__breaker breaker;
	size_t open;
	unsigned forgotten;
	bool waiting_first;
} process;

typedef struct event {
	double at;
	enum { WAKE, ARRIVE, END, RETRY, RESTART } what;
	message *m;
} event;

static struct world {
	scenario s;
	unsigned short random[3];
	double now;
	event *heap;
	size_t events, heap_size, count, left, unacked, dead_calls, active;
	message *all;
	struct messages broker, prefetched, waiting;
	process *processes[PROCESSES];
	unsigned refusals; /* in the queue's row */
} w;

static int64_t us(double seconds)
{
	return (int64_t) (seconds * 1e6) + 1;
}

static double between(double least, double most)
{
	return least + (most - least) * erand48(w.random);
}

/* --- events --------------------------------------------------------------------------------- */

static void plan(event e)
{
	if (w.events == w.heap_size)
		w.heap = realloc(w.heap, (w.heap_size = 2 * w.heap_size + 64) * sizeof(event));
	size_t i = w.events++;
	for (; i > 0 && w.heap[(i - 1) / 2].at > e.at; i = (i - 1) / 2)
		w.heap[i] = w.heap[(i - 1) / 2];
	w.heap[i] = e;
}

static event next_event(void)
{
	event first = w.heap[0], last = w.heap[--w.events];
	size_t i = 0;
	for (size_t child; (child = 2 * i + 1) < w.events; i = child) {
		child += child + 1 < w.events && w.heap[child + 1].at < w.heap[child].at;
		if (w.heap[child].at >= last.at)
			break;
		w.heap[i] = w.heap[child];
	}
	w.heap[i] = last;
	return first;
}

static void wake_at(int64_t at_us)
{
	plan((event){ (double) (at_us + 1) / 1e6, WAKE, NULL });
}

/* --- calls ---------------------------------------------------------------------------------- */

static bool meets_fault(const process *p)
{
	const fault *f = &w.s.fault;
	double t = f->period > 0 ? w.now - f->period * (double) (long) (w.now / f->period) : w.now;
	return f->answer != OK && t >= f->from && t < f->until && (!f->only_first || p == w.processes[0]) &&
	    (f->chance == 0 || between(0, 1) < f->chance);
}

static void call(process *p, message *m, struct messages *from)
{
	static const double seconds[] = { [OK] = 0.05, [TIME_OUT] = 30, [SLOW_503] = 2, [NO_TABLE] = 0.005 };
	if (!relmq__breaker_begin(&p->breaker, &m->history, us(w.now), &m->start))
		cr_assert_fail("the breaker refuses a message that its gate lets through");
	bool is_dead = !m->spared && meets_fault(p);
	TAILQ_REMOVE(from, m, link);
	w.unacked -= from == &w.prefetched;
	w.dead_calls += is_dead;
	m->answer = is_dead ? w.s.fault.answer : m->bad;
	m->caller = p;
	m->calls++;
	p->open++;
	plan((event){ w.now + (seconds[m->answer] > 0 ? seconds[m->answer] : 0.005) * between(0.9, 1.1), END, m });
}

static message *due_among_front(const relmq__gate *gate)
{
	message *m = TAILQ_FIRST(&w.waiting);
	for (int i = 0; m != NULL && i < FRONT; i++, m = TAILQ_NEXT(m, link))
		if (m->due <= w.now && (gate == NULL || relmq__gate_passes(gate, &m->history)))
			return m;
	return NULL;
}

/* As the key scheduler, searches only while failed messages rest for longer than others. */
static message *uncalled_among_front(const relmq__gate *gate)
{
	bool only_failed_rest = gate->probe_at_us <= us(w.now) && gate->waiting_probe_at_us > us(w.now);
	message *m = only_failed_rest ? TAILQ_FIRST(&w.waiting) : NULL;
	for (int i = 0; m != NULL && i < SEARCHED; i++, m = TAILQ_NEXT(m, link))
		if (!m->history.has_failed)
			return m;
	return NULL;
}

static bool may_be_probe(const relmq__gate *gate, const message *m)
{
	return m != NULL && relmq__gate_opens_us(gate, &m->history) <= us(w.now);
}

/* New and waiting messages take turns. The probe is the newest message, or else the one that has waited longest, or
 * else one that was never called. */
static bool call_next(process *p)
{
	const relmq__gate gate = relmq__breaker_gate(&p->breaker);
	message *new = p == w.processes[w.active] ? TAILQ_FIRST(&w.prefetched) : NULL,
	        *waiting = due_among_front(&gate);
	p->waiting_first = !p->waiting_first;
	if (waiting != NULL && (new == NULL || p->waiting_first))
		call(p, waiting, &w.waiting);
	else if (may_be_probe(&gate, new))
		call(p, gate.paused ? TAILQ_LAST(&w.prefetched, messages) : new, &w.prefetched);
	else if (may_be_probe(&gate, waiting = due_among_front(NULL)) ||
	    may_be_probe(&gate, waiting = uncalled_among_front(&gate)))
		call(p, waiting, &w.waiting);
	else
		return false;
	return true;
}

static void finish(message *m, bool parked, bool leaves_clock)
{
	if (m->before != NULL && !m->before->done)
		cr_assert_fail("a message has overtaken an earlier one of its key");
	m->done = true;
	m->parked = parked;
	m->ended = w.now;
	w.left--;
	if (m->next != NULL && leaves_clock)
		m->next->history.failing_us = m->history.failing_us;
	if (m->next != NULL && m->next->exists)
		TAILQ_INSERT_TAIL(&w.broker, m->next, link);
}

static void defer_earlier(int64_t before_us)
{
	for (message *m; (m = TAILQ_FIRST(&w.prefetched)) != NULL && us(m->arrived) <= before_us; w.unacked--) {
		TAILQ_REMOVE(&w.prefetched, m, link);
		TAILQ_INSERT_TAIL(&w.waiting, m, link);
		m->history.waits = true;
		m->history.judged_us = before_us;
	}
}

static void share_refusals(process *p)
{
	const relmq__service_health health = relmq__breaker_health(&p->breaker);
	w.refusals += health.new_refusals;
	relmq__breaker_share_refusals(&p->breaker, &health, w.refusals);
}

/* The key scheduler takes rows in the order of their due times. That matters only for the long pauses after a fault of
 * the database, which would keep due messages out of the front. */
static void wait_until_due(message *m)
{
	message *before = TAILQ_LAST(&w.waiting, messages);
	while (before != NULL && before->answer == NO_TABLE && before->due > m->due)
		before = TAILQ_PREV(before, messages, link);

	if (before != NULL)
		TAILQ_INSERT_AFTER(&w.waiting, before, m, link);
	else
		TAILQ_INSERT_HEAD(&w.waiting, m, link);
}

/* A retry that does not wait for the service is taken apart from those that do, and so is never behind them. */
static void retry(message *m)
{
	m->due = w.now;
	if (m->history.waits)
		wait_until_due(m);
	else
		TAILQ_INSERT_HEAD(&w.waiting, m, link);
}

static void end_call(message *m)
{
	static const relmq__call_end ends[] = { [OK] = RELMQ__CALL_SUCCEEDED,
		[REFUSED] = RELMQ__CALL_UNSENT,
		[TIME_OUT] = RELMQ__CALL_TIMED_OUT,
		[HTTP_401] = RELMQ__CALL_UNAUTHORIZED,
		[HTTP_404] = RELMQ__CALL_REFUSED,
		[HTTP_500] = RELMQ__CALL_REFUSED,
		[HTTP_503] = RELMQ__CALL_FAILED,
		[SLOW_503] = RELMQ__CALL_FAILED,
		[BAD_DATA] = RELMQ__CALL_ANSWERED,
		[NO_TABLE] = RELMQ__CALL_DATABASE_FAULT };
	process *p = m->caller;
	const relmq__ended_call ended = { m->start, ends[m->answer], (uint64_t) (m - w.all), 1, --p->open, 0 };
	const relmq__judgement j = relmq__breaker_end(&p->breaker, &ended, &m->history, us(w.now));
	bool rejects = j.cost == RELMQ__COSTS_VERDICT && (m->answer == HTTP_401 || m->answer == HTTP_404);
	if (m->answer == OK) {
		w.refusals = p->forgotten = 0;
		finish(m, false, false);
		return;
	}
	if (ended.end > RELMQ__CALL_BAD_MESSAGE) {
		share_refusals(p);
		wake_at(p->breaker.gate.probe_at_us);
		wake_at(j.probe_at_us);
	}
	if (j.defers_earlier && p == w.processes[w.active])
		defer_earlier(m->start.began_us);
	if (j.cost == RELMQ__COSTS_NOTHING) {
		m->due = w.now + (double) j.pause_ms / 1000;
		wait_until_due(m);
		plan((event){ m->due, WAKE, NULL });
	} else if (++m->attempts >= w.s.max_attempts || rejects) {
		finish(m, true, j.exceeds_limit);
	} else {
		plan((event){ w.now + tiers[m->attempts < 3 ? m->attempts - 1 : 2], RETRY, m });
	}
}

/* --- processes ------------------------------------------------------------------------------ */

static process *start_process(void)
{
	process *p = calloc(1, sizeof(*p));
	relmq__breaker_init(&p->breaker, w.s.concurrency, (int64_t) (w.s.limit * 1000));
	return p;
}

static void free_if_ended(process *p)
{
	for (size_t i = 0; i < w.s.consumers; i++)
		if (w.processes[i] == p || p->open > 0)
			return;
	relmq__breaker_free(&p->breaker);
	free(p);
}

static void restart(void)
{
	process *old = w.processes[w.active];
	w.processes[w.active] = start_process();
	w.active = (w.active + 1) % w.s.consumers;
	free_if_ended(old);
	plan((event){ w.now + w.s.restart * between(0.5, 1.5), RESTART, NULL });
}

/* As consumer/worker/agreement.c does. */
static void step_down(void)
{
	const relmq__service_health *active = &w.processes[w.active]->breaker.health;
	for (size_t i = 0; i < w.s.consumers; i++) {
		process *p = w.processes[i];
		const relmq__service_health *h = &p->breaker.health;
		if (i != w.active && h->failures > 1 && us(w.now) - h->failed_us > us(60) << p->forgotten) {
			relmq__breaker_forget(&p->breaker);
			p->forgotten += p->forgotten < 4;
		}
		if (h->failures < 2 && active->first_failures > 1 && us(w.now) - active->since_us >= us(10)) {
			w.active = i;
			return;
		}
	}
}

static void happen(event e)
{
	process *caller = e.what == END ? e.m->caller : NULL;
	w.now = e.at;
	if (e.what == ARRIVE)
		e.m->exists = true;
	if (e.what == ARRIVE && (e.m->before == NULL || e.m->before->done))
		TAILQ_INSERT_TAIL(&w.broker, e.m, link);
	if (e.what == RETRY)
		retry(e.m);
	if (e.what == RESTART)
		restart();
	if (e.what == END) {
		end_call(e.m);
		free_if_ended(caller);
	}
}

static void work(void)
{
	size_t prefetch = w.s.concurrency > 100 ? 4 * w.s.concurrency : 400, first = (size_t) between(0, PROCESSES);
	step_down();
	for (message *m; w.unacked < prefetch && (m = TAILQ_FIRST(&w.broker)) != NULL; w.unacked++) {
		TAILQ_REMOVE(&w.broker, m, link);
		TAILQ_INSERT_TAIL(&w.prefetched, m, link);
		m->arrived = w.now;
	}
	for (size_t i = 0; i < w.s.consumers; i++) {
		process *p = w.processes[(first + i) % w.s.consumers];
		while (p->open < p->breaker.allowed && call_next(p))
			continue;
	}
}

/* --- a run ---------------------------------------------------------------------------------- */

static void add_flow(const flow *f)
{
	for (size_t i = 0; i < f->count; i++) {
		message *m = &w.all[w.count++];
		m->born = f->start + (double) i * (f->gap + 1e-7) + (f->gap > 0.1 ? between(0, 0.1) : 0);
		m->bad = f->good_every > 0 && i % f->good_every == 0 ? OK : f->bad;
		m->spared = f->spared;
		m->before = f->keys > 0 && i >= f->keys ? m - f->keys : NULL;
		if (m->before != NULL)
			m->before->next = m;
		plan((event){ m->born, ARRIVE, m });
	}
}

static double most(double a, double b)
{
	return a > b ? a : b;
}

static double least(double a, double b)
{
	return a < b ? a : b;
}

static void note_life(result *r, const message *m)
{
	double life = m->ended - m->born;
	if (m->bad != OK) {
		r->bad_life_least = least(r->bad_life_least, life);
	} else {
		r->good_life_least = least(r->good_life_least, life);
		r->good_life = most(r->good_life, life);
	}
}

static result sum_up(void)
{
	const fault *f = &w.s.fault;
	double heals = f->period > 0 || f->chance > 0 || f->only_first ? 0 : f->until;
	result r = { .dead_calls = w.dead_calls, .bad_life_least = INFINITY, .good_life_least = INFINITY };
	for (const message *m = w.all; m < w.all + w.count; m++) {
		double ended = m->done ? m->ended : INFINITY;
		r.good_parked += m->bad == OK && m->parked;
		if (m->bad == OK && !m->parked)
			r.good_delay = most(r.good_delay, ended - most(m->born, heals));
		if (m->bad == OK && m->spared)
			r.spared_delay = most(r.spared_delay, ended - m->born);
		if (m->parked)
			note_life(&r, m);
		if (m->bad != OK)
			r.bad_life = most(r.bad_life, ended - m->born);
		if (m->bad != OK && m->calls > r.bad_calls)
			r.bad_calls = m->calls;
	}
	return r;
}

result simulate(const scenario *s, unsigned seed)
{
	w = (struct world){ .s = *s, .random = { 63, (unsigned short) seed, (unsigned short) (seed >> 16) } };
	w.s.concurrency = s->concurrency > 0 ? s->concurrency : 10;
	w.s.consumers = s->consumers > 0 ? s->consumers : 1;
	w.s.max_attempts = s->max_attempts > 0 ? s->max_attempts : 5;
	w.s.limit = s->limit > 0 ? s->limit : 6 * hour;
	w.left = s->flows[0].count + s->flows[1].count;
	w.all = calloc(w.left, sizeof(message));
	TAILQ_INIT(&w.broker);
	TAILQ_INIT(&w.prefetched);
	TAILQ_INIT(&w.waiting);
	add_flow(&s->flows[0]);
	add_flow(&s->flows[1]);
	for (size_t i = 0; i < w.s.consumers; i++)
		w.processes[i] = start_process();
	if (s->restart > 0)
		plan((event){ s->restart, RESTART, NULL });
	while (w.events > 0 && w.left > 0 && w.now < 48 * hour) {
		happen(next_event());
		work();
	}
	result r = sum_up();
	while (w.events > 0) { /* the open calls end, so that the processes before a restart are freed */
		event e = next_event();
		if (e.what == END)
			happen(e);
	}
	for (size_t i = 0; i < w.s.consumers; i++) {
		relmq__breaker_free(&w.processes[i]->breaker);
		free(w.processes[i]);
	}
	free(w.heap);
	free(w.all);
	return r;
}
