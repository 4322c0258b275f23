/* dlx/operate/mover.h - replays, edits or drops the messages that its owner chooses, and records that. The commands and
 * the page both act through it. Knows no source: the owner runs `walk` over a queue or over rows. One thread.
 *
 * The record has the action before the first message moves, and has a message before it is dropped or sent with an
 * edit. A replayed message enters the record within a second after its confirm. */
#ifndef RELMQ_DLX_OPERATE_MOVER_H
#define RELMQ_DLX_OPERATE_MOVER_H

#include "dlx/operate/edit.h"
#include "dlx/parking/walk.h"
#include "dlx/table/failure_updates.h"
#include "records/actions/action_table.h"

typedef struct relmq__mover {
	/* Set by the owner. The functions are those of a walk; all but the first may be NULL. */
	relmq__decision (*choose)(void *arg, relmq__msg *msg, const relmq__parked *what);
	relmq_code (*save)(void *arg, relmq__error *err);
	void (*meanwhile)(void *arg);
	void (*edited)(const relmq__buf *what);
	void *arg;
	const relmq__edit *edit; /* NULL: messages are not edited */
	bool dry;                /* a dry run: tries the edit, and moves nothing */
	relmq__walk walk;        /* the owner sets its `to` and `rate` */
	/* results */
	relmq__error failed; /* an edit that could not be made, or what relmq__record_check() says */
	relmq__failure_updates failures;
	/* private */
	relmq__record *record;
	relmq__mysql_settings mysql;
	relmq__db db;
	relmq__buf line, change;
} relmq__mover;

/** No I/O. If `record` has no database session, the mover opens one at the first chosen message, and keeps it until
 *  relmq__mover_free(). */
void relmq__mover_init(
    relmq__mover *m, const relmq__settings *s, relmq__record *record, const volatile sig_atomic_t *stop);
/** Call after the walks, with their code. Writes the rest of the record. Returns the code of m->failed if that is set,
 *  else `code`. */
[[nodiscard]] relmq_code relmq__mover_end(relmq__mover *m, relmq_code code, relmq__error *err);
void relmq__mover_free(relmq__mover *m);

#endif
