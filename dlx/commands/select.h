/* dlx/commands/select.h - the filters and ids that select parked messages, the same for all commands of
 * `relmq parked`, and the walk over the selected queues and their rows in message_parked.
 *
 * Without a broker, only the table is read. With a broker, a command takes both, unless --from chooses. Output for
 * people does without the rows if they cannot be read. */
#ifndef RELMQ_DLX_COMMANDS_SELECT_H
#define RELMQ_DLX_COMMANDS_SELECT_H

#include "dlx/table/parked_rows.h"
#include "program/action.h"
#include "program/args.h"
#include "program/progress.h"
#include "settings/settings.h"

enum { RELMQ__SELECT_IDS_MAX = 1000, RELMQ__SELECT_WHY_SIZE = 800, RELMQ__GROUP_DIGITS = 16 /* in hex */ };

typedef enum relmq__selector_use {
	RELMQ__FOR_PEOPLE,
	RELMQ__FOR_PROGRAMS,
	RELMQ__TO_DROP,
	RELMQ__TO_SEND /* the command is refused if the outbox uses another broker than the configuration */
} relmq__selector_use;

typedef enum relmq__lack { /* what a filter may miss in a message */
	RELMQ__LACKS_TIME,
	RELMQ__LACKS_KEY,
	RELMQ__LACKS_REASON,
	RELMQ__LACKS
} relmq__lack;

typedef struct relmq__selector {
	const char *queue;          /* a work queue; NULL: all of dlx.queues */
	const char *key, *type;     /* must match exactly; NULL: any */
	const char *reason;         /* a part of the reason; NULL: any */
	uint64_t group;             /* see records/message/pattern.h; 0: any */
	int64_t older_ms, newer_ms; /* bounds for a message's age; 0: any */
	int64_t attempts;           /* the least number of attempts */
	uint64_t limit;             /* the most messages to select; 0: no limit */
	char *const *ids;
	bool found[RELMQ__SELECT_IDS_MAX]; /* for each of `ids`: a message had that id */
	int id_count;                      /* 0: messages with any id */
	uint64_t taken;
	uint64_t unjudged[RELMQ__LACKS]; /* messages that match, as far as the filters can tell */
	int64_t unconfigured;            /* rows that may match, but whose queue is not configured */
	relmq__parked_rows rows;         /* the command sets `changes` for a walk that replays or drops */
	relmq__command_action *action;   /* its `what` gets the pattern of `group` at the first match; or NULL */
	relmq__parked_rows turns;        /* only its session, which holds the turn to read a parking queue */
	relmq__selector_use use;
	bool from_queue, from_table;
	bool no_database;      /* it has failed, and the command can do without it */
	bool offers_from;      /* there is a broker, and the command could have been given --from */
	relmq__error left_out; /* why message_parked could not be read, until that is printed */
} relmq__selector;

/** Takes the filters and ids from the command line. Returns the exit status, and prints the reason unless it is 0. */
int relmq__selector_init(
    relmq__selector *s, const relmq__settings *settings, const relmq__args *a, relmq__selector_use use);
/** Checks --queue for a command without other filters; `queue` may be NULL. Returns the exit status, and prints the
 *  reason unless it is 0. */
int relmq__selector_check_queue(const relmq__settings *settings, const char *queue);
/** Selects every message, as a command without options would. */
void relmq__selector_all(relmq__selector *s, const relmq__settings *settings, relmq__selector_use use);
/** Says that `queue` is not configured, and which queues are. */
void relmq__selector_wrong_queue(const relmq__settings *settings, const char *queue, char why[RELMQ__SELECT_WHY_SIZE]);

bool relmq__selector_is_empty(const relmq__selector *s); /* no id, and no filter except --queue */
/** Does the message match? Counts the matches for `limit`, and the messages that a filter cannot judge. */
bool relmq__selector_takes(relmq__selector *s, const relmq__parked *m);
/** True when `limit` is reached. */
bool relmq__selector_is_over(const relmq__selector *s);

/** Walks the rows and then the parking queue of each selected queue, and sets w->queue. The counts add up: `there`
 *  covers all these queues, even if the walk ends early. Refusals make the call fail at the end. */
[[nodiscard]] relmq_code relmq__selector_walk(relmq__selector *s, relmq__walk *w, relmq__error *err);
/** For the walk's meanwhile(): prints the progress when a report is due. */
void relmq__selector_report(const relmq__walk *w, relmq__progress_line *p);
/** After the walk: reports unjudged and unseen messages, and each id that no message had. Returns the exit status. */
int relmq__selector_tell_missing(relmq__selector *s, const relmq__walk *w);

#endif
