/* admin/health/inspect/broker.c - counts the queues with passive declarations.
 *
 * A quorum queue reports 0 messages and 0 consumers when it is empty, when it has no leader, and when its leader is
 * slow. The time of the answer shows a slow leader. Only basic.get tells the first two apart, but a message that it
 * takes counts as delivered. So basic.get never goes to a work queue, where deliveries count towards parking, and goes
 * to a parking queue only directly after a prompt count of 0. */
#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "dlx/ladder/ladder.h"
#include "mq/topology.h"

enum { LEADER_WAIT_MS = 250 }; /* after this time RabbitMQ gives up on the leader and reports 0 */

typedef struct visit {
	relmq__rabbitmq_settings settings;
	relmq__conn conn;
	relmq__known *broker;
	relmq__seen_login *login;
	int64_t deadline_ms; /* no request starts after this */
} visit;

static void set_uncounted(relmq__broker_queue *q, relmq__queue_state state, const char *why)
{
	q->state = state;
	q->ready = q->consumers = RELMQ__UNCOUNTED;
	(void) relmq__fit_text(q->why, sizeof(q->why), "%s", why);
}

static bool reconnect(visit *v)
{
	relmq__error err = {};
	relmq__conn_close(&v->conn, false);
	relmq_code code = relmq__conn_open_any(&v->conn, &v->settings, "relmq inspection", &err);

	*v->login = (relmq__seen_login){};
	bool of_password = err.native == AMQP_ACCESS_REFUSED;
	if (code != RELMQ_OK && (of_password || err.native == AMQP_NOT_ALLOWED))
		*v->login = relmq__inspect_refusal(of_password, v->settings.password_file, v->settings.credential);
	return relmq__known_set(v->broker, code, &err);
}

static bool seems_empty(const relmq__broker_queue *q)
{
	return q->state == RELMQ__QUEUE_COUNTED && q->ready == 0 && q->consumers == 0;
}

static void count(visit *v, relmq__broker_queue *q)
{
	relmq__error err = {};
	relmq__queue_info info;
	int64_t asked_ms = relmq__now_ms();

	if (!v->broker->known) {
		set_uncounted(q, RELMQ__QUEUE_UNKNOWN, v->broker->why);
	} else if (asked_ms > v->deadline_ms) {
		set_uncounted(q, RELMQ__QUEUE_UNKNOWN, "other queues used up rabbitmq.connect_timeout");
	} else if (relmq__queue_inspect(&v->conn, q->name, &info, &err) != RELMQ_OK) {
		set_uncounted(q, err.native == AMQP_NOT_FOUND ? RELMQ__QUEUE_MISSING : RELMQ__QUEUE_UNKNOWN, err.text);
		q->down = err.native == RELMQ__QUEUE_DOWN;
		q->exists = q->exists || q->down;
		if (!relmq__queue_is_away(&err) && err.native != AMQP_ACCESS_REFUSED)
			(void) reconnect(v);
	} else if (info.ready == 0 && info.consumers == 0 &&
	    relmq__now_ms() - asked_ms >= RELMQ_FAIL_PATIENT(LEADER_WAIT_MS)) {
		set_uncounted(q, RELMQ__QUEUE_UNKNOWN, "the queue's leader did not answer within 250 ms");
		q->slow = q->exists = true;
	} else {
		q->state = RELMQ__QUEUE_COUNTED;
		q->exists = true;
		q->ready = info.ready;
		q->consumers = info.consumers;
	}
}

static void confirm_empty(visit *v, relmq__broker_queue *q)
{
	if (seems_empty(q))
		count(v, q);

	if (!seems_empty(q))
		return;

	RELMQ_FAIL_POINT("inspection.counted_empty");
	relmq__conn_begin(&v->conn);
	amqp_rpc_reply_t reply = amqp_basic_get(v->conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(q->name), 0);
	relmq__conn_end(&v->conn);

	if (reply.reply_type == AMQP_RESPONSE_NORMAL && reply.reply.id == AMQP_BASIC_GET_EMPTY_METHOD)
		return;

	if (reply.reply_type == AMQP_RESPONSE_NORMAL) {
		/* A message arrived between the two requests. Closing puts it back at the front; a nack would not. */
		q->ready = (int64_t) ((amqp_basic_get_ok_t *) reply.reply.decoded)->message_count + 1;
		(void) reconnect(v);
		return;
	}

	relmq__error err = {};
	(void) relmq__conn_fail_reply(&v->conn, reply, q->name, &err);
	bool unanswered = err.native == AMQP_INTERNAL_ERROR || reply.library_error == AMQP_STATUS_TIMEOUT;
	bool broker_answers = reconnect(v);
	set_uncounted(q, unanswered && broker_answers ? RELMQ__QUEUE_NO_LEADER : RELMQ__QUEUE_UNKNOWN, err.text);
}

/* Without the management API, only a declaration shows a queue's type and arguments. */
static void compare_arguments(visit *v, relmq__snapshot *s)
{
	static relmq__declaring declaring;

	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		relmq__error err = {};
		if (!relmq__may_declare(&declaring, s))
			return;
		if (q->rests || q->ladder == NULL || q->work.state != RELMQ__QUEUE_COUNTED)
			continue;

		q->is_half_checked = !v->broker->known || relmq__now_ms() > v->deadline_ms;
		if (q->is_half_checked)
			continue;
		if (relmq__ladder_compare(&v->conn, q->ladder, &err) == RELMQ_OK)
			continue;

		if (err.native == AMQP_PRECONDITION_FAILED) {
			(void) relmq__fit_text(q->refused_declaration, sizeof(q->refused_declaration), "%s", err.text);
		} else if (err.native == AMQP_ACCESS_REFUSED) {
			relmq__declaring_pause(&declaring);
		} else if (err.code != RELMQ_ECONFIG) {
			q->is_half_checked = true;
			if (!relmq__queue_is_away(&err))
				v->deadline_ms = 0; /* the connection may be lost */
		}
	}
}

/* Starts a visit. `connects` is false if the broker is known to be down, so that it is not waited for again. */
static void begin(visit *v, relmq__snapshot *s, bool connects)
{
	*v = (visit){ .settings = s->settings->rabbitmq, .broker = &s->broker, .login = &s->broker_login };
	v->settings.send_timeout_ms = 2 * v->settings.connect_timeout_ms; /* a request's own time-out comes first */
	if (connects)
		(void) reconnect(v);
	v->deadline_ms = relmq__now_ms() + v->settings.connect_timeout_ms;
}

void relmq__inspect_broker(relmq__snapshot *s, relmq__policy_job *policies)
{
	visit v;

	begin(&v, s, true);
	s->broker_version = s->broker.known ? relmq__conn_version(&v.conn) : 0;
	relmq__inspect_policies_read(policies);

	for (size_t i = 0; i < s->queue_count; i++)
		count(&v, &s->queues[i].work);
	for (size_t i = 0; i < s->queue_count; i++)
		count(&v, &s->queues[i].parking);

	relmq__conn_close(&v.conn, true);
	relmq__inspect_policies_await(policies);
}

static int64_t backlog(const relmq__seen_queue *q)
{
	int64_t sum = q->work.ready;
	for (unsigned i = 0; i < q->partition_count && sum >= 0; i++) {
		const relmq__broker_queue *p = &q->partitions[i].queue;
		if (p->state != RELMQ__QUEUE_MISSING)
			sum = p->ready >= 0 ? sum + p->ready : RELMQ__UNCOUNTED;
	}
	return sum;
}

/* Counts the queues that only the database names: partitions, and those outside the configuration. */
static void count_further_queues(visit *v, relmq__snapshot *s)
{
	relmq__seen_queue *q;

	for (size_t n = 0; (q = relmq__snapshot_queue(s, n)) != NULL; n++) {
		for (unsigned i = 0; i < q->partition_count; i++)
			count(v, &q->partitions[i].queue);

		if (n >= s->queue_count) {
			count(v, &q->work);
			count(v, &q->parking);
		}
		q->ready = backlog(q);
	}
}

/* Has a time limit of its own, because one queue without a leader can use that up. */
static void check_ladders(visit *v, relmq__snapshot *s)
{
	v->deadline_ms = relmq__now_ms() + v->settings.connect_timeout_ms;

	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		if (!q->rests)
			confirm_empty(v, &q->parking);
	}
	compare_arguments(v, s);
}

/* The connection sends no heartbeats while this thread waits for the management API, so it is closed first. */
void relmq__inspect_further(relmq__snapshot *s, const relmq__snapshot *before, relmq__policy_job *policies)
{
	visit v;

	begin(&v, s, s->broker.known && s->queue_count + s->other_count > 0);
	count_further_queues(&v, s);
	relmq__turns_choose(s, before);
	relmq__inspect_policies_check(policies);

	bool is_up = s->broker.known;
	if (is_up)
		relmq__inspect_queue_homes(s, &v.conn, v.deadline_ms);
	check_ladders(&v, s);
	relmq__conn_close(&v.conn, true);

	if (is_up)
		relmq__inspect_strangers(s);
	relmq__inspect_policies_await(policies);
}
