/* admin/trace/timeline/rows.h - what the readers of a message's rows share. Each reader turns one table's rows into
 * events, and offers places in words. message.c calls the readers, and chooses among the offers. */
#ifndef RELMQ_ADMIN_TRACE_TIMELINE_ROWS_H
#define RELMQ_ADMIN_TRACE_TIMELINE_ROWS_H

#include <stdlib.h>

#include "admin/trace/timeline/search.h"
#include "base/cell.h"

#define TEXT(...) relmq__trace_format(traced->trace, __VA_ARGS__)

enum {
	ROWS_MAX = 20 /* rows of one id in the outbox, or in message_parked */,
	CONSUMERS_MAX = RELMQ__TRACE_CONSUMERS_MAX,
	OFFERS_MAX = 5 * CONSUMERS_MAX
};

typedef struct relmq__traced {
	relmq__trace_search *search;
	relmq__trace *trace;
	const relmq__trace_id *raw_id;
	const char *id, *literal, *operand; /* the id for people, for SQL, and at the end of a command */
	MYSQL_ROW row;                      /* the row that is being read */
	const unsigned long *lengths;
	const char *consumer, *inbox, *queue; /* of `row`: the consumer as shown, its name in the inbox, its queue */
	const char *duplicate_of, *waits_for; /* of `row`, for the place that it offers; or NULL */
	const relmq__trace_letter *letter;    /* that is read in place of a row; or NULL */
	bool sent;                            /* the outbox has a SENT row, and no consumer has a place yet */
	struct {
		const char *queue, *row;
	} drops[ROWS_MAX]; /* the rows of message_action that keep the dropped message, oldest first */
	size_t drop_count;
	bool is_erased;       /* `relmq erase` has recorded the message */
	const char *acted_on; /* the queue of the newest action; or NULL */
	relmq__where questions[CONSUMERS_MAX];
	struct offer {
		relmq__trace_state place;
		size_t question;
		const relmq__trace_letter *letter; /* that has made the offer; NULL: a row has */
	} offers[OFFERS_MAX];
	size_t question_count, offer_count;
} relmq__traced;

/* --- the current row ------------------------------------------------------------------------- */

static inline int64_t number(const relmq__traced *traced, int column)
{
	return traced->row[column] != NULL ? strtoll(traced->row[column], NULL, 10) : 0;
}

static inline const char *text(const relmq__traced *traced, int column)
{
	return relmq__trace_printable(traced->trace, traced->row[column], traced->lengths[column]);
}

static inline const char *word(const relmq__traced *traced, int column)
{
	return relmq__trace_word(traced->trace, traced->row[column], traced->lengths[column]);
}

static inline const char *trace_command(const relmq__traced *traced, const char *id, size_t len)
{
	return TEXT("relmq trace%s", relmq__trace_operand(traced->trace, id, len));
}

static inline bool without_broker(const relmq__traced *traced)
{
	return traced->search->settings->broker == RELMQ__BROKER_NONE;
}

static inline bool is_future(const relmq__traced *traced, int column)
{
	return number(traced, column) > traced->search->now_us;
}

/* The time in a column, relative to now: "in 5m" or "5m ago". */
static inline const char *when(const relmq__traced *traced, int column)
{
	char span[RELMQ__AGE_SIZE];
	relmq__age_text(llabs(number(traced, column) - traced->search->now_us) / 1'000'000, span);
	return is_future(traced, column) ? TEXT("in %s", span) : TEXT("%s ago", span);
}

static inline const char *due(const relmq__traced *traced, int column)
{
	return TEXT("%s due %s", is_future(traced, column) ? "is" : "was", when(traced, column));
}

static inline void add_state(
    const relmq__traced *traced, relmq__message_state is, const char *state, const char *what, const char *command)
{
	relmq__trace_add_state(
	    traced->trace, &(relmq__trace_state){ traced->id, "", state, what, command, .saga = "", .is = is });
}

/* --- rows.c ---------------------------------------------------------------------------------- */

/** Adds an event of the current row's consumer, at the time in `column`. */
void relmq__trace_event_at(const relmq__traced *traced, int column, relmq__event_kind kind, const char *what);
/** Calls `read_row` for each row. The first two columns of every statement are the consumer and the queue, or ''. */
void relmq__trace_rows(relmq__traced *traced, void (*read_row)(relmq__traced *traced), const char *sql);
/** Makes the consumer of `queue` the current one. `inbox` is its name, or "" if the row has none. */
void relmq__trace_turn_to(relmq__traced *traced, const char *inbox, const char *queue);
/** Notes the place to show for the current row's consumer, if relmq__where_find() later gives the state `is`. */
void relmq__trace_offer(
    relmq__traced *traced, relmq__message_state is, const char *state, const char *what, const char *command);
/** The command `relmq waiting VERB` for the current row's queue. `last` begins with a blank. */
const char *relmq__trace_waiting(const relmq__traced *traced, const char *verb, const char *last);

/* --- the readers, in rows_*.c ---------------------------------------------------------------- */

void relmq__trace_actions(relmq__traced *traced);
void relmq__trace_outbox(relmq__traced *traced);
void relmq__trace_failures(relmq__traced *traced);
void relmq__trace_parked(relmq__traced *traced);
void relmq__trace_dead_letters(relmq__traced *traced);
void relmq__trace_deferred(relmq__traced *traced);
void relmq__trace_inbox(relmq__traced *traced);
/** For a message that only the record of actions knows. Call after all readers, if `acted_on` is set. */
void relmq__trace_offer_recorded(relmq__traced *traced);

#endif
