/* base/loops.h - tells a thread that hangs from a thread that waits.
 *
 * A watched thread counts a step at each turn of its loop, and announces each wait of over a second with its bound. The
 * thread reads no clock: the caller of relmq__loops_find_hung() keeps the time. Nothing is watched before
 * relmq__loops_enable(), which only relmq's own daemons call. On a thread that is not watched, the calls have no
 * effect. */
#ifndef RELMQ_BASE_LOOPS_H
#define RELMQ_BASE_LOOPS_H

#include <stdint.h>

/** Watches the calling thread, which must call relmq__loop_end() before it ends. `name` is a literal. */
void relmq__loop_begin(const char *name);
void relmq__loop_end(void);
/** Call at the top of the watched thread's loop: counts a step, and is a fail point with the loop's name. */
void relmq__loop_turn(void);

/** Announces that the calling thread may block for `ms`, until relmq__loop_resume() or its next turn or wait. */
void relmq__loop_wait(int64_t ms);
/** Like relmq__loop_wait(), for a call to a server. Adds ten minutes, because a time-out bounds neither the lookup of a
 *  name nor an answer that keeps trickling in. */
void relmq__loop_wait_for_server(int64_t timeout_ms);
void relmq__loop_resume(void);
/** Suspends or resumes the watching of this thread, around a handler's call or a wait for another thread. */
void relmq__loop_unwatched(bool unwatched);
/** Suspends the watching for at most `ms`. The thread then counts as hung, whatever it does, until it resumes. */
void relmq__loop_unwatched_for(int64_t ms);

typedef enum relmq__main_loop { RELMQ__LOOP_NOT_BEGUN, RELMQ__LOOP_RUNS, RELMQ__LOOP_ENDED } relmq__main_loop;

/** Call on the main thread, before other threads exist. */
void relmq__loops_enable(void);
relmq__main_loop relmq__loops_main(void);
/** The name of a thread that is overdue by more than `grace_ms`, or NULL. `passed_ms`: since the previous call. */
const char *relmq__loops_find_hung(int64_t passed_ms, int64_t grace_ms);

#endif
