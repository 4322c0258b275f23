/* dlx/commands/select.h - the filters and ids that select parked messages, the same for all commands of
 * relmq-dlx, and the walk over the selected queues. */
#ifndef RELMQ_DLX_COMMANDS_SELECT_H
#define RELMQ_DLX_COMMANDS_SELECT_H

#include "dlx/parking/walk.h"
#include "program/progress.h"
#include "settings/settings.h"

enum { RELMQ__SELECT_IDS_MAX = 1000, RELMQ__SELECT_WHY_SIZE = 800 };

typedef struct relmq__select {
	const char *queue;          /* a work queue; NULL: all of dlx.queues */
	const char *key, *type;     /* exactly; NULL: any                    */
	const char *reason;         /* a part of the reason; NULL: any */
	int64_t older_ms, newer_ms; /* 0: any                                */
	int64_t attempts;           /* at least                              */
	uint64_t limit;             /* 0: none                               */
	const char *ids[RELMQ__SELECT_IDS_MAX];
	bool found[RELMQ__SELECT_IDS_MAX]; /* a message has that id */
	int id_count;                      /* 0: any                                */
	uint64_t taken;
} relmq__select;

/** The value of option `name` at argv[*i] ("--name V" or "--name=V"); `*i` moves to the last word used. NULL:
 *  argv[*i] is another option, or has no value. */
const char *relmq__select_value(int argc, char **argv, int *i, const char *name);
/** True: argv[*i], perhaps with its value, is an option of the command's own. */
typedef bool (*relmq__select_own)(void *arg, int argc, char **argv, int *i);
/** Parses the command line. Returns the exit status, and prints the reason unless it is 0. `own` may be NULL. */
int relmq__select_parse(
    relmq__select *s, const relmq__settings *settings, int argc, char **argv, relmq__select_own own, void *arg);

/** Says that `queue` is not configured, and which queues are. */
void relmq__select_wrong_queue(const relmq__settings *settings, const char *queue, char why[RELMQ__SELECT_WHY_SIZE]);

bool relmq__select_is_empty(const relmq__select *s); /* no id, and no filter except --queue */
/** Does the message match? Counts the matches for `limit`. */
bool relmq__select_takes(relmq__select *s, const relmq__parked *m);
/** True when `limit` is reached. */
bool relmq__select_is_over(const relmq__select *s);

/** Calls relmq__walk_run() for each selected queue, and sets w->queue. The counts add up: `there` covers all these
 *  queues, even if the walk ends early. Refusals make the call fail at the end. */
RELMQ_CHECK relmq_code relmq__select_walk(
    const relmq__select *s, const relmq__settings *settings, relmq__walk *w, relmq_error *err);
/** For the walk's meanwhile(): prints the progress when a report is due. */
void relmq__select_report(const relmq__walk *w, relmq__progress *p);
/** After the walk: reports unseen messages, and each id that no message had. Returns the exit status. */
int relmq__select_tell_missing(const relmq__select *s, const relmq__walk *w);

#endif
