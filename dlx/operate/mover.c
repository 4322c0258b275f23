/* dlx/operate/mover.c - stands between a walk and its owner, and adds the edit, the record and message_failure. */
#include "dlx/operate/mover.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "dlx/table/parked_json.h"

enum {
	CONNECT_MS = 2000, /* a command must not wait long for a database that it does not need */
	STATEMENT_MS = 5000,
	LOCK_WAIT_S = 1,
	LINE_KEPT = 1 << 20
};

static bool drops(const relmq__mover *m)
{
	return m->record->action->kind == RELMQ__ACT_DROP;
}

static bool check_record(relmq__mover *m, bool goes_on)
{
	if (!goes_on && m->failed.code == RELMQ_OK)
		m->failed = m->record->failure;
	return goes_on;
}

/* Before a queue's first change: begins the record, and takes the queue's named lock if that is free. So the page keeps
 * away from the queue, and a command waits for nobody. */
static void enter_queue(relmq__mover *m)
{
	relmq__record *r = m->record;
	relmq__error unread;
	bool mine;
	if (r->required || r->subject == m->walk.queue)
		return;

	r->subject = m->walk.queue;
	if (r->db == NULL) {
		r->db = &m->db;
		r->failure.code = relmq__db_open_any(r->db, &m->mysql, LOCK_WAIT_S, true, &r->failure);
		m->failures.given_up = r->failure.code != RELMQ_OK;
	}

	if (r->failure.code == RELMQ_OK)
		(void) relmq__subject_lock(r->db, r->subject, 0, &mine, &unread);
	(void) relmq__record_begin(r); /* a record that is not required stops nothing */
}

static relmq__touched touched(const relmq__msg *msg)
{
	bool has_id = (msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0;
	return (relmq__touched){ .msg_id = msg->props.message_id.bytes,
		.msg_id_len = has_id ? msg->props.message_id.len : 0 };
}

static bool apply_edit(relmq__mover *m, relmq__msg *msg)
{
	relmq__buf_reset(&m->change);
	m->failed.code = relmq__edit_apply(m->edit, msg, &m->change, &m->failed);
	if (m->failed.code == RELMQ_OK && m->edited != NULL)
		m->edited(&m->change);
	return m->failed.code == RELMQ_OK;
}

/* Adds the whole message to the action's record. m->line has its JSON from before any edit. */
static bool record_whole(relmq__mover *m, const relmq__msg *msg)
{
	relmq__touched t = touched(msg);
	t.before = m->line.data;
	t.before_len = m->line.len - 1; /* without the newline */

	if (m->edit != NULL) {
		t.after = msg->body.len > 0 ? msg->body.bytes : "";
		t.after_len = msg->body.len;
	}

	if (!relmq__record_add(m->record, &t))
		return false;
	if (drops(m))
		return true;
	return relmq__record_write(m->record);
}

static relmq__decision decide(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	relmq__mover *m = arg;
	bool whole = drops(m) || m->edit != NULL;
	if (m->failed.code != RELMQ_OK || relmq__record_check(m->record, &m->failed) != RELMQ_OK)
		return RELMQ__ENOUGH;

	relmq__decision decision = m->choose(m->arg, msg, what);
	if (decision == RELMQ__KEEP || decision == RELMQ__ENOUGH)
		return decision;

	relmq__buf_trim(&m->line, LINE_KEPT);
	if (whole)
		relmq__parked_to_json(&m->line, msg, m->walk.queue);
	if (m->line.failed)
		m->failed.code = relmq__fail_nomem(&m->failed);
	if (m->line.failed || (m->edit != NULL && !apply_edit(m, msg)))
		return RELMQ__ENOUGH;

	if (m->dry)
		return RELMQ__KEEP;

	enter_queue(m);
	if (whole) {
		bool is_recorded = record_whole(m, msg);
		if (!check_record(m, is_recorded))
			return RELMQ__ENOUGH;
	}

	if (drops(m))
		relmq__failure_updates_add(&m->failures, amqp_cstring_bytes(m->walk.queue), msg);
	return decision;
}

static relmq_code save(void *arg, relmq__error *err)
{
	relmq__mover *m = arg;
	relmq_code code = m->save != NULL ? m->save(m->arg, err) : RELMQ_OK;
	if (code != RELMQ_OK)
		return code;

	if (!relmq__record_write(m->record))
		code = relmq__record_check(m->record, err);
	if (code == RELMQ_OK)
		relmq__failure_updates_write(&m->failures);
	return code;
}

static void on_arrived(void *arg, const relmq__msg *msg)
{
	relmq__mover *m = arg;
	const relmq__touched t = touched(msg);
	if (m->edit == NULL)
		(void) relmq__record_add(m->record, &t); /* after a failure, the next decide() ends the walk */
	relmq__failure_updates_add(&m->failures, amqp_cstring_bytes(m->walk.queue), msg);
}

static void on_meanwhile(void *arg)
{
	relmq__mover *m = arg;
	m->record->done = m->walk.replayed + m->walk.dropped;
	relmq__record_tick(m->record);
	if (!drops(m))
		relmq__failure_updates_tick(&m->failures);
	if (m->meanwhile != NULL)
		m->meanwhile(m->arg);
}

void relmq__mover_init(
    relmq__mover *m, const relmq__settings *s, relmq__record *record, const volatile sig_atomic_t *stop)
{
	m->record = record;
	m->mysql = s->mysql;
	m->mysql.connect_timeout_ms = RELMQ_FAIL_PATIENT(CONNECT_MS);
	m->mysql.read_timeout_ms = m->mysql.write_timeout_ms = STATEMENT_MS;

	relmq__failure_updates_init(&m->failures, s, drops(m) ? RELMQ__FAILURE_DROPPED : RELMQ__FAILURE_REPLAYED);

	m->walk.settings = &s->rabbitmq;
	m->walk.decide = decide;
	m->walk.save = save;
	m->walk.arrived = on_arrived;
	m->walk.meanwhile = on_meanwhile;
	m->walk.arg = m;
	m->walk.stop = stop;
}

relmq_code relmq__mover_end(relmq__mover *m, relmq_code code, relmq__error *err)
{
	m->record->done = m->walk.replayed + m->walk.dropped;
	if (!drops(m))
		relmq__failure_updates_write(&m->failures);
	(void) check_record(m, relmq__record_write(m->record));

	if (m->failed.code == RELMQ_OK)
		return code;
	*err = m->failed;
	return err->code;
}

void relmq__mover_free(relmq__mover *m)
{
	relmq__db_close(&m->db);
	relmq__failure_updates_free(&m->failures);
	relmq__buf_free(&m->line);
	relmq__buf_free(&m->change);
}
