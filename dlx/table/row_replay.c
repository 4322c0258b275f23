/* dlx/table/row_replay.c - passes leased rows to one resend until no row is due. */
#include "dlx/table/row_replay.h"

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"

enum { ALARM_MS = 5000 }; /* a replay that the broker blocks for so long is put off */

static const char subject[] = "watch";

static void on_arrived(void *arg, uint64_t index, const relmq__msg *msg)
{
	relmq__row_replay *r = arg;
	(void) msg;
	r->arrived_places[r->arrived_count] = r->placeholders[index];
	r->arrived[r->arrived_count++] = r->sending[index].name; /* at most RELMQ__TAKE_MAX rows were leased */
}

/* Gives up the wait at a stop, or after ALARM_MS of a broker's alarm: an alarm may last for hours, and `watch` has
 * other work. */
static void on_meanwhile(void *arg)
{
	relmq__row_replay *r = arg;
	bool too_long = r->out.sender.blocked && relmq__now_ms() - r->sending_ms > ALARM_MS;
	r->give_up = *r->stop != 0 || too_long;
}

/* Marks the confirmed rows as replayed. Runs before new rows are leased: a row that is sent but not marked is sent
 * again when its lease ends. */
static relmq_code mark_replayed(relmq__row_replay *r, relmq__error *err)
{
	relmq_code code = relmq__placeholders_remove(r->table->db, r->arrived_places, r->arrived_count, err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_replayed(r->table, r->arrived, r->arrived_count, err);
	if (code != RELMQ_OK)
		return code;
	r->replayed += r->arrived_count;
	r->arrived_count = 0;
	return RELMQ_OK;
}

/* Logs one line for all rows that were due together. */
static void log_replayed(relmq__row_replay *r)
{
	if (r->replayed > r->logged)
		LOG_INFO(subject, "%llu message(s) of message_parked replayed",
		    (unsigned long long) (r->replayed - r->logged));
	r->logged = r->replayed;
}

static relmq_code find_placeholders(
    relmq__row_replay *r, const relmq__parked_row *rows, size_t count, relmq__error *err)
{
	relmq__row_name names[RELMQ__TAKE_MAX];
	for (size_t i = 0; i < count; i++)
		names[i] = rows[i].name;
	return relmq__placeholders_find(r->table->db, names, count, r->placeholders, err);
}

/* Takes the message. One that holds its key runs in its placeholder, unless a person has given it another queue. */
static relmq_code replay(relmq__row_replay *r, const relmq__parked_row *row, size_t index, relmq__error *err)
{
	const relmq__address to = { amqp_empty_bytes, amqp_cstring_bytes(row->queue) };
	relmq__placeholder *p = &r->placeholders[index];
	relmq_code code = RELMQ_OK;
	bool returns = false, done = false;

	if (p->position != 0)
		code = relmq__placeholder_is_of(r->table->db, r->settings, *p, row->queue, &returns, err);
	if (code == RELMQ_OK && returns) {
		code = relmq__placeholder_replay(r->table->db, *p, row->msg, row->queue, &done, err);
		p->position = 0; /* the row is the message itself again, and must stay */
	}
	if (code == RELMQ_OK && !done)
		return relmq__resend_one(&r->out, row->msg, index, &to, err);

	if (code == RELMQ_OK)
		on_arrived(r, index, row->msg);
	relmq__msg_free(row->msg);
	return code;
}

/* Takes the messages. After a failure, those that have not arrived are due again when their leases end. */
static relmq_code send_rows(relmq__row_replay *r, const relmq__parked_row *rows, size_t count, relmq__error *err)
{
	relmq__error later;
	relmq_code code = find_placeholders(r, rows, count, err);
	r->sending = rows;
	r->sending_ms = relmq__now_ms();

	for (size_t i = 0; i < count; i++) {
		if (code == RELMQ_OK)
			code = replay(r, &rows[i], i, err);
		else
			relmq__msg_free(rows[i].msg);
	}

	relmq_code settled = relmq__resend_settle(&r->out, &later);
	if (code == RELMQ_OK && settled != RELMQ_OK)
		*err = later;
	return code == RELMQ_OK ? settled : code;
}

/* Uses one connection for all due rows. */
static relmq_code send_all(relmq__row_replay *r, relmq__parked_row *rows, size_t count, relmq__error *err)
{
	relmq__error why = {};
	relmq_code code = RELMQ_OK;

	r->give_up = 0;
	r->out = (relmq__resend){ .stop = &r->give_up, .arrived = on_arrived, .meanwhile = on_meanwhile, .arg = r };
	relmq__resend_through(&r->out, r->settings, r->table->db);
	if (!relmq__resend_init(&r->out))
		code = relmq__fail_nomem(err);

	bool goes_on = false;
	if (code == RELMQ_OK)
		goes_on = relmq__resend_check(r->settings, r->table->db, &why) == RELMQ_OK;
	while (!goes_on && count > 0)
		relmq__msg_free(rows[--count].msg);

	while (code == RELMQ_OK && count > 0) {
		goes_on = send_rows(r, rows, count, &why) == RELMQ_OK;
		count = 0;
		code = mark_replayed(r, err);
		if (code == RELMQ_OK && goes_on && !*r->stop)
			code = relmq__parked_table_take(r->table, rows, &count, err);
	}

	if (why.code == RELMQ_OK)
		why = r->out.refusal;
	relmq__resend_free(&r->out);

	if (why.code == RELMQ_OK)
		relmq__outage_over(&r->outage);
	else
		relmq__outage_failed(&r->outage, &why);
	return code;
}

relmq_code relmq__row_replay_run(relmq__row_replay *r, relmq__error *err)
{
	relmq__parked_row rows[RELMQ__TAKE_MAX];
	size_t count = 0;
	relmq_code code = mark_replayed(r, err);
	if (code != RELMQ_OK || relmq__outage_wait_ms(&r->outage) > 0)
		return code;

	code = relmq__parked_table_take(r->table, rows, &count, err);
	if (code == RELMQ_OK && count > 0)
		code = send_all(r, rows, count, err);

	log_replayed(r);
	return code;
}
