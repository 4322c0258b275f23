/* dlx/parking/resend.h - publishes parked messages with confirms, within a window and a rate, and reports each one that
 * has arrived. Does not know where the messages come from. One thread.
 *
 * Without a broker it appends them in batches instead (records/waiting/append.h), and the COMMIT is the confirm.
 *
 * A message that can never be taken (too large) does not count against its destination. A destination that refuses ten
 * messages in a row is missing or full, and is sent nothing more. */
#ifndef RELMQ_DLX_PARKING_RESEND_H
#define RELMQ_DLX_PARKING_RESEND_H

#include <signal.h>

#include "base/backoff.h"
#include "dlx/parking/target.h"
#include "mq/sender.h"
#include "mq/window.h"
#include "records/waiting/append.h"

enum { RELMQ__RESEND_ROWS = 64 };

typedef struct relmq__resend {
	relmq__sender sender;
	size_t in_flight;
	int64_t tended_ms;
	struct relmq__sent *again, **again_end; /* to be sent again, because their channel closed; at most a window */
	struct relmq__sent *batch[RELMQ__APPEND_MAX]; /* without a broker: the messages of the next append */
	size_t batch_bytes;
	relmq__appender appender; /* has a session only without a broker */
	relmq__idset dead;        /* hashes of the destinations that were given up */
	struct {
		uint64_t target;
		relmq__window window;
	} rows[RELMQ__RESEND_ROWS];
	/* set by the owner before relmq__resend_init() */
	const relmq__rabbitmq_settings *settings; /* or call relmq__resend_through() instead */
	bool parks; /* the messages go into parking queues, and keep their failure headers */
	bool moves; /* unless `parks`: the messages come from another work queue, and were not parked */
	relmq__rate rate;
	const volatile sig_atomic_t *stop; /* NULL: no signal stops the resend */
	/** The broker has confirmed the message that was handed over with `tag`. */
	void (*arrived)(void *arg, uint64_t tag, const relmq__msg *msg);
	/** Called often during every wait. */
	void (*meanwhile)(void *arg);
	void *arg;
	/* results */
	uint64_t refused;
	relmq__error refusal; /* why the first message was refused; RELMQ_OK: none was */
} relmq__resend;

/** Sends through the broker of the settings or, if they have none, by appending on `db`. No transaction may be open on
 *  `db` while a function of the resend runs. */
void relmq__resend_through(relmq__resend *r, const relmq__settings *s, relmq__db *db);
/** Messages must go where the outbox's go, or no consumer may ever see them. An unreadable relmq_broker is no failure.
 *  @retval RELMQ_ECONFIG the settings say otherwise; the text says what to do */
[[nodiscard]] relmq_code relmq__resend_check(const relmq__settings *s, relmq__db *db, relmq__error *err);

bool relmq__resend_init(relmq__resend *r); /* false: out of memory */
void relmq__resend_free(relmq__resend *r);

/** Takes the message and sends it when its turn has come; the first call connects. After a stop, or when its
 *  destination has been given up, the message is neither sent nor reported.
 *  @retval RELMQ_EBROKER the connection is lost. Without a broker, the failures are those of relmq__append() */
[[nodiscard]] relmq_code relmq__resend_one(
    relmq__resend *r, relmq__msg *msg, uint64_t tag, const relmq__address *to, relmq__error *err);
/** Was this destination given up, after ten refusals in a row? */
bool relmq__resend_is_dead(const relmq__resend *r, const relmq__address *to);
/** Takes outcomes and sends heartbeats, when it is time. Call it where nothing is sent for long. */
[[nodiscard]] relmq_code relmq__resend_tick(relmq__resend *r, relmq__error *err);
/** Waits for the outcomes of the messages in flight, also through an alarm of the broker. An alarm may last for hours,
 *  so `stop` ends that wait. After a failure nothing is in flight. */
[[nodiscard]] relmq_code relmq__resend_settle(relmq__resend *r, relmq__error *err);

#endif
