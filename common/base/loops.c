/* base/loops.c - the list of watched threads, their step counters, and the search for a hung one. */
#include "base/loops.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "base/failpoint.h"
#include "base/minmax.h"

enum { SERVER_MARGIN_MS = 10 * 60 * 1000 };

typedef struct loop {
	const char *name; /* NULL: not watched */
	bool is_main;
	atomic_uint steps;
	_Atomic int64_t wait_ms;
	_Atomic int64_t unwatched_ms; /* the bound of the present suspension; 0: the thread is watched */
	atomic_uint suspensions;
	/* The members below are guarded by `lock`. */
	unsigned seen_steps, seen_suspensions;
	int64_t quiet_ms, suspended_ms;
	LIST_ENTRY(loop) link;
} loop;

LIST_HEAD(loop_list, loop);

static _Thread_local loop self;
static bool enabled;
static _Atomic relmq__main_loop main_loop;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct loop_list loops;

void relmq__loop_begin(const char *name)
{
	if (!enabled)
		return;

	self.name = name;
	(void) pthread_mutex_lock(&lock);
	LIST_INSERT_HEAD(&loops, &self, link);
	(void) pthread_mutex_unlock(&lock);
	if (self.is_main)
		main_loop = RELMQ__LOOP_RUNS;
}

void relmq__loop_end(void)
{
	if (self.name == NULL)
		return;

	(void) pthread_mutex_lock(&lock);
	LIST_REMOVE(&self, link);
	(void) pthread_mutex_unlock(&lock);

	self.name = NULL;
	if (self.is_main)
		main_loop = RELMQ__LOOP_ENDED;
}

/* Runs for every frame and statement, so it takes no lock and reads no clock. `steps` is stored before `wait_ms`.
 * Otherwise relmq__loops_find_hung() could see a long wait's end without a new step, and report a hang. */
void relmq__loop_wait(int64_t ms)
{
	unsigned steps = atomic_load_explicit(&self.steps, memory_order_relaxed);
	atomic_store_explicit(&self.steps, steps + 1, memory_order_relaxed);
	atomic_store_explicit(&self.wait_ms, relmq__max(ms, 0), memory_order_release);
}

void relmq__loop_wait_for_server(int64_t timeout_ms)
{
	relmq__loop_wait(timeout_ms + SERVER_MARGIN_MS);
}

void relmq__loop_resume(void)
{
	relmq__loop_wait(0);
}

void relmq__loop_turn(void)
{
	if (self.name == NULL)
		return;
	relmq__loop_resume();
	RELMQ_FAIL_POINT(self.name);
}

/* `suspensions` is stored first, so that a new bound is never compared with the time of an earlier suspension. */
void relmq__loop_unwatched_for(int64_t ms)
{
	relmq__loop_resume();

	unsigned suspensions = atomic_load_explicit(&self.suspensions, memory_order_relaxed);
	atomic_store_explicit(&self.suspensions, suspensions + 1, memory_order_relaxed);
	atomic_store_explicit(&self.unwatched_ms, ms, memory_order_release);
}

void relmq__loop_unwatched(bool unwatched)
{
	relmq__loop_unwatched_for(unwatched ? INT64_MAX : 0);
}

void relmq__loops_enable(void)
{
	enabled = self.is_main = true;
}

relmq__main_loop relmq__loops_main(void)
{
	return main_loop;
}

const char *relmq__loops_find_hung(int64_t passed_ms, int64_t grace_ms)
{
	const char *hung = NULL;
	(void) pthread_mutex_lock(&lock);

	for (loop *l = LIST_FIRST(&loops); l != NULL; l = LIST_NEXT(l, link)) {
		int64_t unwatched_ms = l->unwatched_ms;
		unsigned suspensions = l->suspensions;
		int64_t wait_ms = l->wait_ms;
		unsigned steps = l->steps;

		l->quiet_ms = unwatched_ms > 0 || steps != l->seen_steps ? 0 : l->quiet_ms + passed_ms;
		l->seen_steps = steps;
		if (l->quiet_ms > wait_ms + grace_ms)
			hung = l->name;

		l->suspended_ms = suspensions != l->seen_suspensions ? 0 : l->suspended_ms + passed_ms;
		l->seen_suspensions = suspensions;
		if (unwatched_ms > 0 && l->suspended_ms - grace_ms > unwatched_ms)
			hung = l->name;
	}

	(void) pthread_mutex_unlock(&lock);
	return hung;
}
