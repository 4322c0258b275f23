/* mq/sender.h - publish with confirms: one connection, one channel, one window, and for every item exactly one outcome.
 * The relay, the retry ladder and the replay of parked messages all publish through a sender. Knows no database.
 *
 * The order of calls: init, open (again after every loss), then in a loop publish while
 * relmq__sender_ready(), and relmq__sender_pump(). One thread. */
#ifndef RELMQ_MQ_SENDER_H
#define RELMQ_MQ_SENDER_H

#include "base/idset.h"
#include "mq/confirm.h"
#include "mq/connection.h"
#include "mq/dispatcher.h"
#include "mq/item.h"
#include "mq/output.h"

typedef void (*relmq__outcome_fn)(void *arg, relmq__item *item, relmq__outcome outcome);

typedef struct relmq__sender {
	relmq__conn conn;
	relmq__dispatcher dispatcher;
	relmq__confirms window;
	relmq__output output;
	const char *name;          /* of the connection */
	size_t bytes;              /* bodies in flight                 */
	uint64_t sent;             /* handed to the connection, ever   */
	relmq__idset isolated;     /* hashes of the message ids and exchanges that must be sent alone */
	unsigned isolation;        /* the reasons for which the newest item is isolated */
	bool has_own_timeout;      /* the newest item has timeout_ms, and so is isolated too */
	unsigned searches;         /* how often a channel closed with several items in flight */
	bool blocked;              /* the broker has an alarm and reads nothing */
	int64_t clock_from_ms;     /* no confirm's wait counts from earlier: moves after an alarm, and in a long send */
	int64_t advanced_ms;       /* when the broker last answered for the oldest item */
	int64_t answered_ms;       /* when the last confirm came                             */
	unsigned lost_connections; /* connections lost with items in flight, since the last confirm */
	unsigned crashes;          /* connections in a row that broke over the same items */
	uint64_t crashed_id;       /* hash of the oldest message id in flight at the last such break */
	bool broke;                /* the peer ended the connection without a close frame */
	int closed_code;           /* channel or connection closed by the broker            */
	char closed_text[RELMQ__REFUSAL_MAX];
	bool channel_dead;
	bool is_outdated; /* the connection takes no more items, and is replaced once nothing is in flight */
	/* set by the owner */
	size_t max_count, max_bytes;
	int64_t confirm_timeout_ms;
	bool has_breakers;    /* the owner can pause a destination: a 403 or a missing confirm is no outage */
	bool one_destination; /* all items in flight have one destination, which a missing confirm blames */
	relmq__outcome_fn outcome;
	void *arg;
	const char *subject; /* for log lines */
} relmq__sender;

/** Set the members under "set by the owner" first. False: out of memory. */
bool relmq__sender_init(relmq__sender *s);
void relmq__sender_free(relmq__sender *s);

[[nodiscard]] relmq_code relmq__sender_open(
    relmq__sender *s, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err);
bool relmq__sender_is_open(const relmq__sender *s);
/** May the next item be published now? */
bool relmq__sender_ready(const relmq__sender *s);
/** May this item be the next? An isolated item must wait until nothing else is in flight. */
bool relmq__sender_takes(const relmq__sender *s, const relmq__item *item);
/**
 * Hand one item to a sender that is ready; its outcome comes by the callback, perhaps before this returns.
 * Does not wait: relmq__sender_pump() writes what the socket has no room for now.
 * RELMQ_EBROKER: the connection is lost; call relmq__sender_lost().
 */
[[nodiscard]] relmq_code relmq__sender_publish(relmq__sender *s, relmq__item *item, relmq__error *err);
/** Items published between relmq__sender_gather() and _flush() share few writes to the socket. Do not call _pump() in
 *  between. After relmq__sender_lost(), leave out the flush. RELMQ_EBROKER: the connection is lost. */
void relmq__sender_gather(relmq__sender *s, relmq__burst *burst);
[[nodiscard]] relmq_code relmq__sender_flush(relmq__sender *s, relmq__error *err);
/** Reads and writes what it can, and waits only to replace a channel or an outdated connection. RELMQ_EBROKER: the
 *  connection is lost, or a confirm is overdue; call relmq__sender_lost(). */
[[nodiscard]] relmq_code relmq__sender_pump(relmq__sender *s, relmq__error *err);
/** The last step of a pump. RELMQ_EBROKER: a confirm is overdue, and the late items are marked. */
[[nodiscard]] relmq_code relmq__sender_check_overdue(relmq__sender *s, relmq__error *err);
/** How long the oldest item has waited for its confirm; 0 while none waits or the broker is blocked. */
int64_t relmq__sender_unconfirmed_ms(const relmq__sender *s);
/** The part of relmq__sender_unconfirmed_ms() in which no earlier item had its answer either. */
int64_t relmq__sender_stalled_ms(const relmq__sender *s);
/** Treats the items in flight as overdue, because the owner waits no longer. Call relmq__sender_lost() next. */
void relmq__sender_give_up(relmq__sender *s);
/** Close what is left of the connection; everything in flight becomes UNKNOWN. */
void relmq__sender_lost(relmq__sender *s);
/** Close the connection politely, after every item has had its outcome. */
void relmq__sender_close(relmq__sender *s);
/** Bytes that an item's properties and headers may take (relmq__props_size). The sender must be open. */
size_t relmq__sender_room(const relmq__sender *s);
/** How long the owner may sleep in poll() before it must pump again, milliseconds. */
int relmq__sender_sleep_ms(const relmq__sender *s);

#endif
