/* consumer/queue/turns.c - the one turn of a process, and the count of the transactions that take it. */
#include "consumer/queue/turns.h"

#include <pthread.h>
#include <time.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"

enum {
	SPAN_MIN = 4,
	SPAN_MAX = 256,
	HALVE_AFTER = 8, /* transactions without a turn or a deadlock, after which `span` is halved */
	WAIT_MS = 5000,
	POLL_MS = 50
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards these statics and every relmq__turns */
static pthread_cond_t given_back;
static uint64_t newest_turn;
static int64_t held_until_ms; /* the end of the current turn; a holder that overruns it probably waits for a lock */

static void init_given_back(void)
{
	relmq__cond_init(&given_back);
}

static void lock_turns(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	(void) pthread_once(&once, init_given_back);
	(void) pthread_mutex_lock(&lock);
}

static void wait_a_little(void)
{
	int64_t until_ms = relmq__now_ms() + POLL_MS;
	struct timespec until = { until_ms / 1000, until_ms % 1000 * 1'000'000 };
	(void) pthread_cond_timedwait(&given_back, &lock, &until);
}

uint64_t relmq__turns_take(relmq__turns *t, int64_t hold_ms, const atomic_bool *draining)
{
	uint64_t turn = 0;
	if (atomic_load(&t->span) == 0)
		return 0;

	int64_t end_ms = relmq__now_ms() + WAIT_MS;
	relmq__loop_wait(WAIT_MS + POLL_MS);

	lock_turns();
	while (t->count < t->span && relmq__now_ms() < relmq__min(held_until_ms, end_ms) && !atomic_load(draining))
		wait_a_little();
	if (t->count < t->span) {
		turn = ++newest_turn;
		held_until_ms = relmq__now_ms() + hold_ms;
	}

	(void) pthread_mutex_unlock(&lock);
	relmq__loop_resume();
	return turn;
}

/* A deadlock during the turns does not lengthen them: it involves a transaction that began earlier, or another
 * program. */
static void count_transaction(relmq__turns *t, bool deadlock)
{
	if (deadlock && t->count >= t->span) {
		if (t->span == 0)
			t->span = SPAN_MIN;
		else
			t->span = t->span < SPAN_MAX ? 2 * t->span : SPAN_MAX;
		t->count = 0;
	} else if (!deadlock) {
		t->count++;
		if (t->count >= t->span + HALVE_AFTER) {
			t->span = t->span > SPAN_MIN ? t->span / 2 : 0;
			t->count = t->span;
		}
	}
}

void relmq__turns_give_back(relmq__turns *t, uint64_t turn, bool deadlock, const char *queue)
{
	if (turn == 0 && !deadlock && atomic_load(&t->span) == 0)
		return;

	lock_turns();
	count_transaction(t, deadlock);
	bool tell = t->span == SPAN_MAX && !t->logged;
	t->logged = t->logged || tell;
	if (turn == newest_turn)
		held_until_ms = 0;
	(void) pthread_cond_broadcast(&given_back);
	(void) pthread_mutex_unlock(&lock);

	if (tell)
		LOG_INFO("worker",
		    "queue %s: its transactions deadlock again and again, so the workers take turns; to run them side by side,"
		    " give messages that change the same rows the same key",
		    queue);
}
