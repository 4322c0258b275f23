/* admin/lookup/sagas.h - reads message_saga for commands, traces and inspections. Takes no lock and reads no
 * payload. The texts of a row come from users: escape them before showing them. */
#ifndef RELMQ_ADMIN_LOOKUP_SAGAS_H
#define RELMQ_ADMIN_LOOKUP_SAGAS_H

#include <jansson.h>

#include "db/session.h"
#include "records/saga/transitions.h"

enum { RELMQ__SAGA_KINDS_MAX = 100 };

/* A saga is overdue when neither the answer nor its time-out has reached a coordinator. */
#define RELMQ__SAGAS_OVERDUE        "due_at < NOW(6) - INTERVAL 1 MINUTE"
#define RELMQ__SAGAS_OVERDUE_REASON "no answer and no time-out has reached a coordinator"

#define RELMQ__SAGAS_UNREADABLE     "message_saga cannot be read: run `relmq migrate`, and check the account's rights"

typedef struct relmq__seen_saga {
	char id[RELMQ__SAGA_ID_MAX + 1], name[RELMQ__SAGA_NAME_MAX + 1], step[RELMQ__SAGA_NAME_MAX + 1];
	char key[256], reason[4 * 1024 + 1];
	size_t key_len;
	relmq__saga_state state;
	bool overdue;
	int64_t started_us, state_us, due_us, now_us; /* since 1970; due_us 0: no answer is due */
	json_t *steps, *history; /* see consumer/handlers/saga/README.md; NULL: not read, or damaged */
} relmq__seen_saga;

typedef struct relmq__sagas {
	relmq__seen_saga *items;
	size_t count;
} relmq__sagas;

typedef struct relmq__sagas_query {
	const char *index, *where, *order; /* SQL; `where` and `order` must fit the index */
	const char *name;                  /* only this kind of saga; NULL: all */
	size_t limit;
	bool with_history;
} relmq__sagas_query;

typedef struct relmq__saga_kinds {
	char names[RELMQ__SAGA_KINDS_MAX][RELMQ__SAGA_NAME_MAX + 1];
	size_t count;
	bool more;
} relmq__saga_kinds;

/** This function, relmq__sagas_with_id(), _in_state() and _overdue() append to `out`, which must be freed also after a
 *  failure. */
[[nodiscard]] relmq_code relmq__sagas_read(
    relmq__db *db, const relmq__sagas_query *query, relmq__sagas *out, relmq__error *err);
/** The sagas with this id, with their history. `name` limits them to one kind, and may be NULL. */
[[nodiscard]] relmq_code relmq__sagas_with_id(
    relmq__db *db, const char *id, const char *name, relmq__sagas *out, relmq__error *err);
/** The sagas in one state: oldest first, but DONE and UNDONE ones newest first. */
[[nodiscard]] relmq_code relmq__sagas_in_state(
    relmq__db *db, relmq__saga_state state, const char *name, size_t limit, relmq__sagas *out, relmq__error *err);
/** The overdue sagas, oldest first. With a `name`, the server must still read the index entries of other kinds' overdue
 *  sagas. */
[[nodiscard]] relmq_code relmq__sagas_overdue(
    relmq__db *db, const char *name, size_t limit, relmq__sagas *out, relmq__error *err);
void relmq__sagas_free(relmq__sagas *sagas);

/** Adds a name unless `kinds` has it. */
void relmq__saga_kinds_add(relmq__saga_kinds *kinds, const char *name);
/** Adds the kinds that have a saga in this state, with one look into the index for each. */
[[nodiscard]] relmq_code relmq__saga_kinds_read(
    relmq__db *db, relmq__saga_state state, relmq__saga_kinds *kinds, relmq__error *err);

/** "running" and so on, as options, labels and JSON spell a state. */
const char *relmq__sagas_state_word(relmq__saga_state state);
/** The state that an entry of the history names; RELMQ__SAGA_NEW: none. */
relmq__saga_state relmq__sagas_state_after(const json_t *entry);
/** Appends "relmq saga VERB --saga NAME ID", quoted for a shell. */
void relmq__sagas_command(relmq__buf *out, const char *verb, const relmq__seen_saga *saga);

#endif
