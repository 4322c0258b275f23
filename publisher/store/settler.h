/* publisher/store/settler.h - gathers outcomes into batches, and commits each batch by itself.
 *
 * Once a statement has timed out on a lock of another session, each batch first asks which of its rows are free. The
 * locked rows are set aside without their payloads and tried again later. Only the store thread uses the settler. */
#ifndef RELMQ_PUBLISHER_STORE_SETTLER_H
#define RELMQ_PUBLISHER_STORE_SETTLER_H

#include "base/repeats.h"
#include "publisher/context.h"

typedef struct relmq__settle_list { /* rows that wait to be settled */
	relmq__row **rows;
	size_t count;
	bool confirmed;                   /* the list has confirmed rows; else refused rows */
	struct relmq__settle_list *aside; /* the list for its locked rows; NULL: this list holds locked rows */
	int64_t since_ms;                 /* when the first row came, or the last batch left */
	int64_t not_before_ms;            /* end of the pause after a batch of locked rows */
} relmq__settle_list;

/** The row's outcome has committed, or this relay may no longer settle the row. Takes the row. */
typedef void (*relmq__settled_fn)(void *arg, relmq__row *row);

enum { RELMQ__LISTS = 4 }; /* confirmed rows, refused rows, and the locked rows of each kind */

typedef struct relmq__settler {
	relmq__relay *relay;
	relmq__settle_list lists[RELMQ__LISTS];
	int64_t regained_ms;     /* set by the owner: when it last replaced a lost session; 0: never */
	int64_t around_until_ms; /* until then, batches check for locks first */
	relmq__settled_fn settled;
	relmq__settled_fn set_aside; /* told of a locked row, which then takes no room; borrows the row */
	void *arg;
	relmq__buf sql;
	relmq__repeats failed, abandoned; /* limit the repeated log lines about FAILED and ABANDONED rows */
} relmq__settler;

/** `room`: rows that can wait at most. False: out of memory. */
bool relmq__settler_init(relmq__settler *s, relmq__relay *relay, size_t room, relmq__settled_fn settled,
    relmq__settled_fn set_aside, void *arg);
/** Hands the waiting rows to `settled` without writing their outcomes. */
void relmq__settler_free(relmq__settler *s);

/** Takes a row whose outcome is CONFIRMED or REFUSED. */
void relmq__settler_add(relmq__settler *s, relmq__row *row);
/** Settles the batches that are due. `last`: no more rows will come, so no batch waits to fill. */
[[nodiscard]] relmq_code relmq__settler_run(relmq__settler *s, relmq__db *db, bool last, relmq__error *err);
/** When the next batch of outcomes is due; INT64_MAX: no row waits. */
int64_t relmq__settler_due_ms(const relmq__settler *s);
/** Writes the log lines that count repeated failures, when they are due. */
void relmq__settler_log(relmq__settler *s);
/** The rows that wait for a lock of another session, as a JSON object: their number, the longest wait, and its row. */
void relmq__settler_locked_json(const relmq__settler *s, relmq__buf *out);

#endif
