/* admin/messages/pause/command.c - `relmq queue pause` and `resume`: changes the row, and waits for the consumers. */
#include <poll.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/messages/pause/pause.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "base/sentence.h"
#include "mq/topology.h"
#include "program/action.h"
#include "program/program.h"
#include "program/proposal.h"
#include "records/queues/queue_write.h"

enum {
	LOCK_WAIT_S = 10,
	WAIT_MS = 60000,
	LOOK_MS = 200,
	SILENT_MS = 5000 /* the wait for a subscriber without a report, which may just have started */
};

typedef struct job {
	const relmq__settings *settings;
	const char *queue;
	relmq__db db;
	relmq__conn conn;
	relmq__queue_row row;
	relmq__error err;
} job;

static void print_command(const char *before, const char *verb, const char *queue)
{
	char command[sizeof(relmq__quoted) + 32];
	relmq__buf whole = { 0 };
	(void) snprintf(command, sizeof(command), "relmq queue %s%s", verb, relmq__shell_last(queue).text);
	relmq__proposal_command(&whole, command);
	if (!whole.failed)
		(void) printf("%s: %s\n", before, whole.data);
	relmq__buf_free(&whole);
}

/* Reads the queue's row. With `adds`, a configured queue without a row gets one, so it can be paused before its first
 * consumer starts. */
static relmq_code find_row(job *j, bool adds)
{
	const char *vhost = j->settings->broker == RELMQ__BROKER_NONE ? NULL : j->settings->rabbitmq.vhost;
	const relmq__dlx_queue *ladder = relmq__settings_dlx(j->settings, j->queue);

	relmq_code code = relmq__pause_read(&j->db, j->queue, &j->row, &j->err);
	if (code == RELMQ_EINVAL && ladder != NULL) {
		code = adds ? relmq__queue_row_add(&j->db, vhost, j->queue, &j->err) : RELMQ_OK;
		j->err.code = code;
	}

	if (code == RELMQ_OK && vhost != NULL && j->row.vhost[0] != '\0' && strcmp(j->row.vhost, vhost) != 0)
		return relmq__fail(&j->err, RELMQ_EINVAL, 0,
		    "the row of %s belongs to the virtual host %s, and only that queue can be paused", j->queue,
		    j->row.vhost);
	return code;
}

/* Pauses or resumes, and ends the action's record before the wait for the consumers. So an interrupted wait does not
 * count as an action that was cut short. */
static relmq_code change(job *j, relmq__action_kind kind, const relmq__args *a)
{
	relmq__command_action c;
	relmq__command_action_init(&c, kind, relmq__args_text(a, "--why"), a);
	c.action.queue = c.record.subject = j->queue;
	c.record.db = &j->db;
	relmq_code code = relmq__pause_switch(&c.record, &j->err);
	(void) relmq__command_action_end(&c, code == RELMQ_OK ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED, &j->err);
	return code == RELMQ_OK ? relmq__pause_read(&j->db, j->queue, &j->row, &j->err) : code;
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* Asks the broker for the queue's consumers, because another program writes no report. -1: not
 * known. */
static int64_t count_subscribers(job *j)
{
	relmq__queue_info info;

	if (j->settings->broker == RELMQ__BROKER_NONE)
		return 0;

	relmq__conn_renew_or_close(&j->conn);
	relmq_code code = j->conn.state != NULL
	    ? RELMQ_OK
	    : relmq__conn_open_idle(&j->conn, &j->settings->rabbitmq, "relmq queue pause", &j->err);

	if (code == RELMQ_OK)
		code = relmq__queue_inspect(&j->conn, j->queue, &info, &j->err);
	if (code == RELMQ_OK)
		return info.consumers;
	return relmq__queue_is_away(&j->err) ? 0 : -1;
}

static int tell_end(const job *j, const relmq__pause_progress *p, int64_t subscribers)
{
	const relmq__report *r = p->first;
	if (p->going > 0)
		return relmq__program_fail("%s",
		    relmq__sentence_of(
		        "queue pause: %zu consumer(s) have not stopped yet, such as process %lld on %s%s%s; the pause holds:"
		        " run this command again to wait longer",
		        p->going, (long long) r->pid, r->host, r->longest_ms > 0 ? ", which has message " : "",
		        r->longest_id)
		        .text);
	if (p->awaits_silent)
		return relmq__program_fail("%s",
		    relmq__sentence_of(
		        "queue pause: process %lld on %s no longer reports, so it is not known whether its"
		        " handler runs; the pause holds: run this command again to wait longer",
		        (long long) p->silent->pid, p->silent->host)
		        .text);
	if (subscribers > 0)
		return relmq__program_fail("queue pause: %s still has a consumer that writes no report; another program"
		                           " cannot be paused: stop it",
		    j->queue);

	if (subscribers < 0)
		(void) relmq__program_fail(
		    "warning: only the broker knows of consumers that write no report: %s", j->err.text);

	relmq__cell_put(stdout, "queue ", j->queue, " is paused by hand: ");
	if (p->silent != NULL) {
		(void) printf("%zu consumer(s) have stopped; process %lld", p->stopped, (long long) p->silent->pid);
		relmq__cell_put(stdout, " on ", p->silent->host,
		    " no longer reports, so it is not known whether its handler runs\n");
	} else if (subscribers < 0)
		(void) printf(
		    "%zu consumer(s) have stopped; it is not known whether another client reads it\n", p->stopped);
	else if (p->stopped > 0)
		(void) printf("%zu consumer(s) have stopped\n", p->stopped);
	else
		(void) printf("no consumer runs; one that starts will leave the queue alone\n");
	return RELMQ__EXIT_OK;
}

/* Checks once whether the consumers have stopped. Returns the exit status, or -1 to go on waiting. */
static int look(job *j, int64_t *end_ms)
{
	relmq__reports reports;

	relmq_code code = relmq__pause_read(&j->db, j->queue, &j->row, &j->err);
	if (code == RELMQ_OK)
		code = relmq__reports_read(&j->db, &reports, &j->err);
	if (code != RELMQ_OK)
		return relmq__program_fail(
		    "queue pause: it is not known whether the consumers have stopped: %s", j->err.text);

	bool resumed = j->row.pause.since_us == 0;
	bool have_all_reported = relmq__pause_progress_of(&reports, &j->row, 0).going == 0;
	int64_t subscribers = have_all_reported ? count_subscribers(j) : 0;
	relmq__pause_progress p = relmq__pause_progress_of(&reports, &j->row, subscribers);

	if (subscribers > 0 && p.subscribed == 0)
		*end_ms = relmq__min(*end_ms, relmq__now_ms() + RELMQ_FAIL_NUMBER("pause.silent_ms", SILENT_MS));

	int status = -1;
	if (resumed)
		status = relmq__program_fail("queue pause: somebody has resumed %s meanwhile", j->queue);
	else if (p.has_stopped || relmq__now_ms() >= *end_ms)
		status = tell_end(j, &p, subscribers);

	relmq__reports_free(&reports);
	return status;
}

static int wait_for_consumers(job *j, int64_t wait_ms)
{
	int64_t end_ms = relmq__now_ms() + wait_ms;
	(void) fflush(stdout);
	if (wait_ms <= 0)
		return RELMQ__EXIT_OK;

	for (;;) {
		int status = look(j, &end_ms);
		if (status >= 0)
			return status;
		(void) poll(NULL, 0, LOOK_MS);
	}
}

/* --- the commands ----------------------------------------------------------------------------- */

static int pause_queue(job *j, const relmq__args *a)
{
	bool was_paused = j->row.pause.since_us != 0;

	relmq_code code = was_paused ? RELMQ_OK : change(j, RELMQ__ACT_PAUSE, a);
	if (code != RELMQ_OK)
		return relmq__program_fail("queue pause: %s", j->err.text);

	relmq__cell_put(stdout, "queue ", j->queue, "");
	if (was_paused) {
		(void) printf(" was told to pause %s ago", relmq__age_of(j->row.pause.lasted_ms / 1000).text);
		relmq__cell_put(stdout, " by ", j->row.pause.who, "");
		relmq__cell_put(stdout, j->row.pause.why[0] != '\0' ? ": " : "", j->row.pause.why, "");
	}
	print_command(was_paused ? "; to end that" : " is pausing; to end that", "resume", j->queue);

	return wait_for_consumers(j, relmq__args_number(a, "--wait", WAIT_MS));
}

static const char *who_goes_on(job *j)
{
	relmq__reports reports;
	if (relmq__reports_read(&j->db, &reports, &j->err) != RELMQ_OK)
		return "it is not known whether a consumer runs";

	const relmq__pause_progress p = relmq__pause_progress_of(&reports, &j->row, 0);
	relmq__reports_free(&reports);
	return p.stopped + p.going > 0 ? "its consumers go on within seconds"
	                               : "no consumer runs, so its messages wait until one starts";
}

static int resume_queue(job *j, const relmq__args *a)
{
	bool was_paused = j->row.pause.since_us != 0;

	relmq_code code = was_paused ? change(j, RELMQ__ACT_RESUME, a) : RELMQ_OK;
	if (code != RELMQ_OK)
		return relmq__program_fail("queue resume: %s", j->err.text);

	relmq__cell_put(stdout, "queue ", j->queue, "");
	if (was_paused)
		(void) printf(
		    " is resumed after %s; %s\n", relmq__age_of(j->row.pause.lasted_ms / 1000).text, who_goes_on(j));
	else
		(void) printf(" is not paused by hand\n");
	return RELMQ__EXIT_OK;
}

int relmq__admin_pause(const relmq__settings *s, const relmq__args *a)
{
	const char *verb = a->subcommand->name;
	bool pauses = strcmp(verb, "pause") == 0;
	if (a->operand_count != 1 || a->operands[0][0] == '\0')
		return relmq__program_misuse("queue %s takes the name of one work queue", verb);

	job j = { .settings = s, .queue = a->operands[0], .err = {} };
	relmq_code code = relmq__db_open_any(&j.db, &s->mysql, LOCK_WAIT_S, true, &j.err);
	if (code == RELMQ_OK)
		code = find_row(&j, pauses);

	int status;
	if (code != RELMQ_OK)
		status = relmq__program_fail("queue %s: %s", verb, j.err.text);
	else
		status = pauses ? pause_queue(&j, a) : resume_queue(&j, a);

	relmq__conn_close(&j.conn, true);
	relmq__db_close(&j.db);
	return status;
}
