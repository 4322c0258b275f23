/* dlx/commands/watch.c - `relmq parked watch`: a daemon that moves parked messages from the broker into the table
 * message_parked, and replays the rows that a person has marked (row_replay.h). Without a broker it only replays.
 *
 * Moving is a walk (walk.h) that drops each stored message: INSERT, COMMIT, ack. So a message is always in the
 * queue, in the table, or in both. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/outage.h"
#include "dlx/commands/commands.h"
#include "dlx/commands/select.h"
#include "dlx/ladder/ladder.h"
#include "dlx/ladder/majority.h"
#include "dlx/table/failure_updates.h"
#include "dlx/table/parked_table.h"
#include "dlx/table/row_replay.h"
#include "records/actions/action_table.h"
#include "records/homes/home.h"
#include "schema/migrate.h"

enum {
	LOCK_WAIT_S = 10,
	TICK_MS = 1000,            /* between two checks while idle */
	CONFIRM_EMPTY_MS = 60000,  /* between two walks of a queue that seems empty */
	RETRY_STUCK_MS = 5 * 60000 /* between two tries of messages that could not be moved */
};

static const char subject[] = "watch";

typedef struct parking_queue {
	const char *queue; /* the work queue of this parking queue */
	relmq__outage outage;
	relmq__outage silence;  /* the outage in which the queue exists and does not answer */
	relmq__outage stranger; /* the outage in which the queue is another database's */
	relmq__home home;       /* home.queue is NULL if the queue is not in consumer.queues */
	uint64_t stuck;         /* messages that stay in the queue, because they are too large for an INSERT */
	int64_t again_ms;       /* when the queue is walked again, even if it seems to have no new message */
} parking_queue;

typedef struct watch {
	const relmq__settings *settings;
	relmq__rabbitmq_settings counting; /* for `conn`, without heartbeats: no thread sends them during a walk */
	relmq__settings same_host;         /* for walks and replays: while `conn` is open, names only its host */
	const volatile sig_atomic_t *stop;
	relmq__db db;
	relmq__conn conn; /* for counting messages */
	relmq__majority majority;
	int64_t test_node_at_ms;
	relmq__outage database, rabbitmq;
	relmq__parked_table table;
	relmq__buf failures; /* the messages of `table`, for message_failure */
	relmq__row_replay back;
	parking_queue *queues, *now;
	size_t place_count;
	uint64_t kept;        /* messages that this walk has left in the queue as too large */
	relmq__error failure; /* of an INSERT into message_parked in this walk; RELMQ_OK: none */
	uint64_t moved;
} watch;

/* --- the two servers ------------------------------------------------------------------------- */

static bool has_broker(const watch *w)
{
	return w->settings->broker != RELMQ__BROKER_NONE;
}

static void lost_database(watch *w, const relmq__error *err)
{
	relmq__outage_failed(&w->database, err);
	relmq__contact_lost(RELMQ__WITH_DATABASE, err->text);
	relmq__db_close(&w->db);
}

/* False: try again later, unless `err` is fatal. */
static bool open_database(watch *w, relmq__error *err)
{
	relmq__db_close_if_dropped(&w->db);
	relmq__db_close_if_outdated(&w->db); /* a raised max_allowed_packet admits larger messages */
	if (w->db.mysql != NULL)
		return true;
	if (relmq__outage_wait_ms(&w->database) > 0)
		return false;

	relmq_code code = relmq__db_open(&w->db, &w->settings->mysql, LOCK_WAIT_S, err);
	if (code == RELMQ_OK)
		code = relmq__schema_check(&w->db, err);
	if (code == RELMQ_OK)
		code = relmq__server_defaults_note(&w->db, err);
	if (code == RELMQ_OK) {
		relmq__outage_over(&w->database);
		relmq__contact_made(RELMQ__WITH_DATABASE);
		return true;
	}

	if (code == RELMQ_ESCHEMA)
		relmq__db_close(&w->db);
	else
		lost_database(w, err);
	return false;
}

static bool open_broker(watch *w)
{
	relmq__error err;
	relmq__conn_renew_or_close(&w->conn);
	if (w->conn.state != NULL)
		return true;
	if (relmq__outage_wait_ms(&w->rabbitmq) > 0)
		return false;

	if (relmq__conn_open(&w->conn, &w->counting, "relmq parked watch", &err) == RELMQ_OK) {
		relmq__outage_over(&w->rabbitmq);
		relmq__contact_made(RELMQ__WITH_BROKER);
		return true;
	}

	relmq__outage_failed(&w->rabbitmq, &err);
	relmq__contact_lost(RELMQ__WITH_BROKER, err.text);
	return false;
}

static void lost_broker(watch *w, const relmq__error *err)
{
	relmq__outage_failed(&w->rabbitmq, err);
	relmq__contact_lost(RELMQ__WITH_BROKER, err->text);
	relmq__conn_close(&w->conn, false);
}

/* A node that is cut off from its cluster goes on answering, with a count of 0 or with an old one. */
static void test_node(watch *w)
{
	relmq__error err;
	if (w->conn.state == NULL || relmq__now_ms() < w->test_node_at_ms)
		return;

	if (relmq__majority_test(&w->majority, &w->conn, &err) != RELMQ_OK)
		lost_broker(w, &err);
	w->test_node_at_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("majority.ms", RELMQ__MAJORITY_MS);
}

/* Walks and replays open connections of their own. A host chosen at random could be the one that is cut off. */
static void follow_host(watch *w)
{
	const relmq__rabbitmq_settings *all = &w->settings->rabbitmq;
	w->same_host.rabbitmq = *all;
	if (w->conn.state == NULL || all->host_count == 0)
		return;

	w->same_host.rabbitmq.hosts = &all->hosts[w->conn.hosts.at];
	w->same_host.rabbitmq.host_count = 1;
}

/* --- into the table -------------------------------------------------------------------------- */

static relmq__decision move_one(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	watch *w = arg;
	relmq__error err;
	if (w->failure.code != RELMQ_OK)
		return RELMQ__ENOUGH;

	relmq_code code = relmq__parked_table_add(&w->table, msg, w->now->queue, &err);
	if (code == RELMQ_OK) {
		relmq__failure_note(&w->failures, msg,
		    (relmq__failure){ relmq__configured_inbox(w->settings, w->now->queue), w->now->queue,
		        .state = RELMQ__FAILURE_PARKED });
		return RELMQ__DROP;
	}

	if (code != RELMQ_ETOOBIG) {
		w->failure = err;
		return RELMQ__ENOUGH;
	}

	w->kept++;
	LOG_WARN(subject, "queue %s: message %s stays at the broker: %s", w->now->queue, what->id, err.text);
	return RELMQ__KEEP;
}

/* message_failure has no row yet for a message that the broker itself has parked. That table must not stop the move. */
static relmq_code commit(void *arg, relmq__error *err)
{
	watch *w = arg;
	relmq__error ignored;

	if (w->failure.code == RELMQ_OK)
		(void) relmq__failure_write_moved(&w->db, &w->failures, RELMQ__FAILURE_PARKED, false, &ignored);
	if (w->failure.code == RELMQ_OK)
		w->failure.code = relmq__parked_table_write(&w->table, &w->failure);

	if (w->failure.code != RELMQ_OK)
		*err = w->failure;
	return w->failure.code;
}

/* True: messages were moved, and more may be waiting. */
static bool move(watch *w, parking_queue *p)
{
	relmq__error err;
	relmq__walk walk = { .settings = &w->same_host.rabbitmq,
		.queue = p->queue,
		.decide = move_one,
		.save = commit,
		.arg = w,
		.stop = w->stop };

	follow_host(w);
	w->now = p;
	w->kept = 0;
	w->failure.code = RELMQ_OK;
	relmq__buf_reset(&w->table.sql); /* unsaved messages of an earlier walk are back in the queue */
	relmq__buf_free(&w->failures);

	if (!relmq__reading_begin(&w->db, p->queue, 1))
		return false;
	relmq_code code = relmq__walk_run(&walk, &err);
	relmq__reading_end(&w->db, p->queue);

	w->moved += walk.dropped;
	if (walk.dropped > 0)
		LOG_INFO(subject, "queue %s: %llu parked message(s) moved to message_parked", p->queue,
		    (unsigned long long) walk.dropped);

	if (w->failure.code != RELMQ_OK)
		lost_database(w, &w->failure);
	else if (code == RELMQ_OK)
		relmq__outage_over(&p->silence);
	else if (err.native == RELMQ__PARKING_UNANSWERED)
		relmq__outage_failed(&p->silence, &err);
	else if (err.native != RELMQ__PARKING_BUSY)
		lost_broker(w, &err);

	p->stuck = w->kept;
	p->again_ms = relmq__now_ms() + (p->stuck > 0 ? RETRY_STUCK_MS : CONFIRM_EMPTY_MS);
	return walk.dropped > 0;
}

/* Does the parking queue need a walk? A missing queue has its own outage, and does not delay the other queues. */
static bool needs_walk(watch *w, parking_queue *p)
{
	relmq__error err;
	relmq__queue_info info;
	char name[RELMQ__QUEUE_NAME_SIZE];
	if (relmq__outage_wait_ms(&p->outage) > 0 || relmq__outage_wait_ms(&p->stranger) > 0)
		return false;
	if (!open_broker(w))
		return false;

	relmq__ladder_parked_name(name, p->queue);
	if (relmq__ladder_find(&w->conn, name, &info, &err) == RELMQ_OK) {
		relmq__outage_over(&p->outage);
		/* A queue without a leader also reports 0 messages, so it is walked now and then in any case. */
		return (info.ready > 0 && info.ready != p->stuck) || relmq__now_ms() >= p->again_ms;
	}

	if (relmq__queue_is_away(&err) || err.native == AMQP_ACCESS_REFUSED)
		relmq__outage_failed(&p->outage, &err);
	else
		lost_broker(w, &err);
	return false;
}

/* False if another database consumes the queue: its parked messages must not be moved into this database. If the check
 * itself fails, the messages are moved. */
static bool is_at_home(watch *w, parking_queue *p)
{
	relmq__error err;
	if (p->home.queue == NULL)
		return true;

	(void) relmq__home_look(&p->home, &w->db, &w->conn, w->settings, &err);
	if (relmq__home_refuses(&p->home, &err)) {
		relmq__outage_failed(&p->stranger, &err);
		return false;
	}

	relmq__outage_over(&p->stranger);
	return true;
}

/* --- the loop -------------------------------------------------------------------------------- */

/* True: messages were moved. */
static bool move_if_needed(watch *w, parking_queue *p, relmq__error *err)
{
	if (!needs_walk(w, p))
		return false;
	if (!open_database(w, err))
		return false;
	if (!is_at_home(w, p))
		return false;
	return move(w, p);
}

/* True: messages were moved, so the next turn follows at once. */
static bool turn(watch *w, relmq__error *err)
{
	bool busy = false;
	if (!open_database(w, err))
		return false;

	test_node(w);
	follow_host(w);

	relmq_code code = has_broker(w) ? RELMQ_OK : relmq__resend_check(w->settings, &w->db, err);
	if (code == RELMQ_OK)
		code = relmq__row_replay_run(&w->back, err);
	if (code != RELMQ_OK && code != RELMQ_ECONFIG)
		lost_database(w, err);

	for (size_t i = 0; i < w->place_count && !*w->stop && w->db.mysql != NULL; i++)
		if (move_if_needed(w, &w->queues[i], err))
			busy = true;
	return busy;
}

/* A signal ends the wait early. */
static void wait_for_work(const watch *w)
{
	int64_t ms = relmq__outage_wait_ms(&w->database);
	(void) poll(NULL, 0, ms > 0 && ms < TICK_MS ? (int) ms : TICK_MS);
}

static int run(watch *w)
{
	if (!has_broker(w))
		LOG_INFO(subject,
		    "replaying the rows of message_parked that are due; without a broker there is nothing to move");
	else
		LOG_INFO(subject, "moving what is parked of %zu queue(s) to message_parked", w->place_count);

	while (!*w->stop) {
		relmq__loop_turn();
		relmq__conn_renew_or_close(&w->conn); /* also while no turn gets as far as the broker */

		relmq__error err = {};
		if (turn(w, &err))
			continue;

		if (err.code == RELMQ_ESCHEMA || (err.code == RELMQ_ECONFIG && w->db.mysql != NULL)) {
			LOG_ERROR(subject, "%s", err.text);
			return RELMQ__EXIT_FAILED;
		}
		if (!*w->stop)
			wait_for_work(w);
	}

	LOG_INFO(subject, "stopped: %llu moved, %llu replayed", (unsigned long long) w->moved,
	    (unsigned long long) w->back.replayed);
	return RELMQ__EXIT_OK;
}

static bool set_up(watch *w, const relmq__settings *s, const char *queue)
{
	w->settings = s;
	w->counting = s->rabbitmq;
	w->counting.heartbeat_ms = 0;
	w->same_host = *s;
	w->table.db = &w->db;

	w->database = (relmq__outage) RELMQ__OUTAGE_INIT(subject, "the database");
	w->rabbitmq = (relmq__outage) RELMQ__OUTAGE_INIT(subject, "rabbitmq");
	w->back = (relmq__row_replay){ .settings = &w->same_host,
		.stop = w->stop,
		.table = &w->table,
		.outage = RELMQ__OUTAGE_INIT(subject, "replay") };
	w->database.where = w->db.hosts.text;
	w->rabbitmq.where = w->conn.hosts.text;

	w->queues = calloc(s->dlx.queue_count, sizeof(*w->queues));
	for (size_t i = 0; i < s->dlx.queue_count && w->queues != NULL && has_broker(w); i++) {
		const char *name = s->dlx.queues[i].queue;
		if (queue != NULL && strcmp(queue, name) != 0)
			continue;
		w->queues[w->place_count++] = (parking_queue){ .queue = name,
			.outage = RELMQ__OUTAGE_INIT(subject, name),
			.silence = RELMQ__OUTAGE_INIT(subject, name),
			.stranger = RELMQ__OUTAGE_INIT(subject, name),
			.home.queue = relmq__settings_consumed(s, name) != NULL ? name : NULL };
	}

	if (w->queues != NULL && w->place_count > 0)
		w->majority = (relmq__majority){ .settings = s, .queue = w->queues[0].queue };
	return w->queues != NULL;
}

int relmq__dlx_watch(const relmq__settings *s, const relmq__args *a)
{
	static watch w;
	const char *only = relmq__args_text(a, "--queue");
	int status = relmq__selector_check_queue(s, only);
	if (status != RELMQ__EXIT_OK)
		return status;

	w.stop = relmq__program_catch_stop();
	if (!set_up(&w, s, only))
		return relmq__program_fail("out of memory");

	relmq__loop_begin("watch");
	status = run(&w);
	relmq__loop_end();

	relmq__parked_table_free(&w.table);
	relmq__buf_free(&w.failures);
	relmq__conn_close(&w.conn, true);
	relmq__db_close(&w.db);
	free(w.queues);
	return status;
}
