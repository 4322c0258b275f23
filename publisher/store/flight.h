/* publisher/store/flight.h - the rows in flight: how many may go to the wire thread, and what each outcome means for
 * the row and its key. Runs no statement. */
#ifndef RELMQ_PUBLISHER_STORE_FLIGHT_H
#define RELMQ_PUBLISHER_STORE_FLIGHT_H

#include "publisher/store/state.h"

/** Rows that may be handed out now. Those of slow destinations and those that are locked take no room from others. */
size_t relmq__store_row_room(const relmq__store *s);
size_t relmq__store_byte_room(const relmq__store *s);
bool relmq__store_may_hand_out(const relmq__store *s);

/** Takes the row, and queues it for the wire thread; `arg` is the store. Call relmq__store_tell_wire() after the last
 *  row, or the wire thread may sleep on. */
void relmq__store_hand_out(void *arg, relmq__row *row);
void relmq__store_tell_wire(relmq__store *s);
/** Takes the wire thread's news without waiting. Outcomes go to the settler, and a confirm lets its key's next rows
 *  go. */
void relmq__store_collect(relmq__store *s);

/** For a row that was handed out, and has got its outcome without the wire thread. */
void relmq__store_sort_outcome(relmq__store *s, relmq__row *row);

/* The settler's callbacks; `arg` is the store. */
void relmq__store_on_settled(void *arg, relmq__row *row);
void relmq__store_on_set_aside(void *arg, relmq__row *row);

#endif
