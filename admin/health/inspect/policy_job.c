/* admin/health/inspect/policy_job.c - asks the management API in a thread of its own, in two steps.
 *
 * The first step reads the policies while the database is read, so the time-outs of two silent servers do not add up.
 * The second checks the queues, when it is known which of them rest. */
#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/fit.h"
#include "base/loops.h"
#include "base/thread.h"

static int64_t new_deadline_ms(const relmq__policy_job *job)
{
	return relmq__now_ms() + job->snapshot->settings->rabbitmq.connect_timeout_ms;
}

static void read_policies(relmq__policy_job *job)
{
	const relmq__snapshot *s = job->snapshot;
	bool asks = job->broker.known && s->queue_count > 0;

	relmq__policies_begin(&job->facts, s->settings, s->broker_version, asks, new_deadline_ms(job));
	job->was_silent = relmq__now_ms() >= job->facts.deadline_ms;
}

static void check_queues(relmq__policy_job *job)
{
	relmq__snapshot *s = job->snapshot;
	bool is_up = job->broker.known;

	size_t ladders = 0;
	for (size_t i = 0; is_up && i < s->queue_count; i++)
		ladders += !s->queues[i].rests;

	if (!job->was_silent)
		job->facts.deadline_ms = new_deadline_ms(job);
	relmq__policies_list_queues(&job->facts, ladders);

	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		if (q->rests)
			continue;

		if (q->ladder != NULL && is_up)
			relmq__policies_check(&job->facts, q->ladder, &q->policies);
		else
			(void) relmq__fit_text(q->policies.text, sizeof(q->policies.text), "%s",
			    is_up ? "dlx.queues does not name the queue" : job->broker.why);
	}
}

static void *run_step(void *arg)
{
	relmq__policy_job *job = arg;

	relmq__loop_begin("policy inspector");
	job->step(job);
	relmq__loop_end();
	return NULL;
}

static void start(relmq__policy_job *job, void (*step)(relmq__policy_job *))
{
	job->step = step;
	job->broker = job->snapshot->broker;
	job->has_thread = relmq__thread_start(&job->thread, "policies", run_step, job) == 0;
}

void relmq__inspect_policies_read(relmq__policy_job *job)
{
	start(job, read_policies);
}

void relmq__inspect_policies_check(relmq__policy_job *job)
{
	start(job, check_queues);
}

void relmq__inspect_policies_await(relmq__policy_job *job)
{
	relmq__loop_unwatched(true);
	if (job->has_thread)
		(void) pthread_join(job->thread, NULL);
	else
		job->step(job);
	relmq__loop_unwatched(false);
}
