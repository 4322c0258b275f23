/* publisher/failures.c - counts each job's failures in a row. */
#include "publisher/failures.h"

#include <pthread.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "json/write.h"

enum {
	COUNT_MIN = 3, /* a failover fails a job once or twice, however long it takes */
	LASTED_MIN_MS = 10000,
	FORGOTTEN_MS = 30000 /* a job that has not run for so long has no work left; a retry comes within 5 s */
};

static const char *const job_names[RELMQ__RELAY_JOBS] = {
	[RELMQ__JOB_RENEW] = "writing its own tables",
	[RELMQ__JOB_SETTLE] = "deleting or marking the rows that it has sent",
	[RELMQ__JOB_SCAN] = "reading the outbox",
	[RELMQ__JOB_TAKE] = "making scheduled rows pending",
	[RELMQ__JOB_APPEND] = "appending to message_deferred",
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

void relmq__relay_failures_note(relmq__relay_failures *f, relmq__relay_job job, const relmq__error *failure)
{
	relmq__failing_job *j = &f->jobs[job];
	if (failure == NULL) {
		atomic_store_explicit(&j->count, 0, memory_order_relaxed);
		return;
	}

	int64_t now_ms = relmq__now_ms();
	(void) pthread_mutex_lock(&lock);

	if (j->count == 0 || now_ms - j->last_ms >= FORGOTTEN_MS) {
		j->count = 0;
		j->first_ms = now_ms;
	}
	j->count++;
	j->last_ms = now_ms;
	(void) relmq__fit_text(j->text, sizeof(j->text), "%s", failure->text);

	(void) pthread_mutex_unlock(&lock);
}

static bool keeps_failing(const relmq__failing_job *j, int64_t now_ms)
{
	int64_t lasted_min_ms = RELMQ_FAIL_NUMBER("publisher.failing_ms", LASTED_MIN_MS);
	return j->count >= COUNT_MIN && j->last_ms - j->first_ms >= lasted_min_ms && now_ms - j->last_ms < FORGOTTEN_MS;
}

void relmq__relay_failures_json(const relmq__relay_failures *f, relmq__buf *out)
{
	int64_t now_ms = relmq__now_ms();
	(void) pthread_mutex_lock(&lock);

	size_t job = 0;
	while (job < RELMQ__RELAY_JOBS && !keeps_failing(&f->jobs[job], now_ms))
		job++;

	if (job < RELMQ__RELAY_JOBS) {
		relmq__json_object(out, "failing");
		relmq__json_string(out, "job", job_names[job]);
		relmq__json_int(out, "for_ms", now_ms - f->jobs[job].first_ms);
		relmq__json_string(out, "error", f->jobs[job].text);
		relmq__json_end_object(out);
	}

	(void) pthread_mutex_unlock(&lock);
}
