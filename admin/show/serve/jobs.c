/* admin/show/serve/jobs.c - a fixed table of threads. A thread that has ended is joined when the next action needs a
 * slot. */
#include "admin/show/serve/jobs.h"

#include <stdlib.h>
#include <time.h>

#include "base/error.h"
#include "base/log.h"
#include "base/thread.h"

void relmq__job_free(relmq__job *job)
{
	if (job != NULL)
		free(job->plan.text);
	free(job);
}

static void *work(void *job)
{
	relmq__action_finish(((relmq__job *) job)->run);
	mysql_thread_end();
	return NULL;
}

/* Frees the slots of ended jobs, and takes a free slot. -1: all are busy. */
static int take_slot(relmq__jobs *all)
{
	int found = -1;

	(void) pthread_mutex_lock(&all->lock);
	for (int i = 0; i < RELMQ__JOBS_MAX; i++) {
		if (all->slots[i].job != NULL && pthread_tryjoin_np(all->slots[i].job->thread, NULL) == 0) {
			relmq__job_free(all->slots[i].job);
			all->slots[i].job = NULL;
			all->slots[i].taken = false;
		}
		if (!all->slots[i].taken)
			found = i;
	}

	if (found >= 0)
		all->slots[found].taken = true;
	(void) pthread_mutex_unlock(&all->lock);
	return found;
}

/* Starts the job's thread and waits a second; true: it still runs. Most actions end sooner, so the user sees the
 * outcome instead of a progress bar. */
static bool runs_on(relmq__job *job)
{
	if (relmq__thread_start(&job->thread, "action", work, job) != 0) {
		relmq__action_finish(job->run);
		return false;
	}

	struct timespec until;
	(void) clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec++;
	return pthread_timedjoin_np(job->thread, NULL, &until) != 0;
}

relmq_code relmq__jobs_start(relmq__jobs *all, relmq__job *job, uint64_t *id, bool *is_repeated, relmq__error *err)
{
	int slot = take_slot(all);
	if (slot < 0) {
		relmq__job_free(job);
		return relmq__fail(err, RELMQ_ETIMEDOUT, RELMQ_F_RETRY,
		    "%d actions are running: wait until one has ended, or stop one", RELMQ__JOBS_MAX);
	}

	relmq_code code = relmq__action_begin(all->catalog, all->settings, &job->plan.action, id, &job->run, err);
	bool begun = code == RELMQ_OK && job->run != NULL;
	bool is_running = false;
	*is_repeated = code == RELMQ_OK && !begun;
	if (begun) {
		LOG_INFO("serve", "action %llu: %s by %s", (unsigned long long) *id,
		    relmq__action_names[job->plan.action.kind], job->who);
		is_running = runs_on(job);
	}
	if (!is_running) {
		relmq__job_free(job);
		job = NULL;
	}

	(void) pthread_mutex_lock(&all->lock);
	all->slots[slot].taken = job != NULL;
	all->slots[slot].job = job;
	(void) pthread_mutex_unlock(&all->lock);
	return code;
}

void relmq__jobs_end(relmq__jobs *all)
{
	for (int i = 0; i < RELMQ__JOBS_MAX; i++) {
		if (all->slots[i].job != NULL)
			(void) pthread_join(all->slots[i].job->thread, NULL);
		relmq__job_free(all->slots[i].job);
	}
}
