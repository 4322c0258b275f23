/* admin/trace/saga/command.h - the subcommands of `relmq saga`, and the JSON that they share. A subcommand prints its
 * result and returns the exit status. */
#ifndef RELMQ_ADMIN_TRACE_SAGA_COMMAND_H
#define RELMQ_ADMIN_TRACE_SAGA_COMMAND_H

#include "admin/lookup/sagas.h"
#include "consumer/handlers/saga/operate.h"
#include "program/action.h"

typedef struct relmq__sagas_request {
	const char *verb;
	const char *id, *name;   /* the saga's id and kind; NULL: not given */
	relmq__saga_event event; /* for retry, skip and undo */
	relmq__saga_state state; /* the state to list; RELMQ__SAGA_NEW: all */
	size_t limit;
	bool stuck, json, forced;
	const relmq__args *args;
	const relmq__settings *settings;
} relmq__sagas_request;

/** The sagas that `list` shows. Free `out` also after a failure. */
[[nodiscard]] relmq_code relmq__sagas_find(
    relmq__db *db, const relmq__sagas_request *r, relmq__sagas *out, bool *more, relmq__error *err);
int relmq__sagas_list(relmq__db *db, const relmq__sagas_request *r);
/** `found`: the sagas with the request's id, at least one. */
int relmq__sagas_show(const relmq__sagas *found, const relmq__sagas_request *r);
int relmq__sagas_change(relmq__db *db, const relmq__sagas *found, const relmq__sagas_request *r);

/** Translates an operator's action into the order for relmq__saga_operate(). */
relmq__saga_order relmq__sagas_order(const relmq__action *a);
/** For the command and the page: records the action, and applies it. `saga` is the row as it was read; with `as_seen`,
 *  a retry or a skip is only for the step that was awaited then. Returns as relmq__saga_operate() does. */
[[nodiscard]] relmq_code relmq__sagas_act(
    relmq__record *r, const relmq__seen_saga *saga, bool as_seen, relmq__saga_change *out, relmq__error *err);

/** Writes a JSON member; NULL and "" become null. */
void relmq__sagas_json_text(relmq__buf *out, const char *name, const char *text);
/** Opens the object of a saga, and writes the members that `list` and `show` share. */
void relmq__sagas_json_begin(relmq__buf *out, const relmq__seen_saga *saga);
/** Closes the outermost object, prints the buffer and frees it. Returns the exit status. */
int relmq__sagas_json_print(relmq__buf *out);

#endif
