/* admin/show/serve/inspector.h - a thread that inspects on demand, and shares the result among all threads that ask.
 * The load on the servers therefore does not grow with the number of clients. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_INSPECTOR_H
#define RELMQ_ADMIN_SHOW_SERVE_INSPECTOR_H

#include <pthread.h>
#include <stdatomic.h>

#include "admin/health/rules/findings.h"
#include "admin/show/page/view.h"

/** A view together with the memory behind it. Any thread may hold an inspection. */
typedef struct relmq__inspection {
	relmq__view view;
	atomic_int holders;
	relmq__settings settings; /* a shallow copy, whose thresholds no reload changes */
	relmq__snapshot *snapshot;
	relmq__findings findings;
	relmq__time_series *series;
	relmq__buf summary;        /* the answer to RELMQ__ASK_STATUS */
	relmq__service_answer own; /* the same, as another service reads it */
	struct relmq__reasons *reasons;
	struct relmq__latest *latest;
	bool has_page; /* the parts that only the page shows were wanted */
} relmq__inspection;

/** The last holder frees the inspection. Accepts NULL. */
void relmq__inspection_release(relmq__inspection *inspection);

typedef struct relmq__inspector {
	const relmq__settings *settings;
	pthread_t thread;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	relmq__inspection *newest;     /* NULL: none */
	int64_t ended_ms;              /* when the newest inspection ended */
	_Atomic int64_t page_until_ms; /* until then, inspections include the parts that only the page shows */
	uint64_t rounds;
	bool wanted, stopping, tells_contact;
	relmq__seen_service services[RELMQ__SERVICES_MAX];
	int64_t unread_since_ms; /* the first of the inspections in a row with an unread fact; only for `thread` */
} relmq__inspector;

/** Returns 0, or the errno of pthread_create(). With `tells_contact`, each inspection sets the daemon's status line.
 *  `relmq run` passes false, because a good inspection would hide the relay's or the consumer's trouble. */
int relmq__inspector_start(relmq__inspector *in, const relmq__settings *s, bool tells_contact);
/** The newest inspection if it is younger than `max_age_ms`, else the next. The caller releases the result.
 *  NULL: `wait_ms` has passed, the inspector is stopping, or memory ran out. */
relmq__inspection *relmq__inspector_get(relmq__inspector *in, int64_t max_age_ms, int64_t wait_ms);
/** The same for an inspection with the parts that only the page shows. All inspections of the next ten minutes have
 *  them too. */
relmq__inspection *relmq__inspector_get_page(relmq__inspector *in, int64_t max_age_ms, int64_t wait_ms);
/** Waits until a time of relmq__now_ms(). False: the inspector is stopping. */
bool relmq__inspector_idle(relmq__inspector *in, int64_t until_ms);
/** Gives later inspections a service's newest answer to RELMQ__ASK_STATUS, so that none waits for a service. */
void relmq__inspector_note_service(relmq__inspector *in, const relmq__service_answer *a);
/** Wakes all threads that wait. Does not block. */
void relmq__inspector_stop(relmq__inspector *in);
/** Call after relmq__inspector_stop(), when no thread asks for inspections any more. Waits for a running inspection. */
void relmq__inspector_end(relmq__inspector *in);

#endif
