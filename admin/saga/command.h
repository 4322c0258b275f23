/* admin/saga/command.h - the sub-commands of `relmq saga`. Each prints its result and returns the exit status. */
#ifndef RELMQ_ADMIN_SAGA_COMMAND_H
#define RELMQ_ADMIN_SAGA_COMMAND_H

#include "admin/saga/rows.h"

typedef struct relmq__sagas_request {
	const char *verb;
	const char *id, *name;   /* or NULL */
	relmq__saga_event event; /* of a change */
	relmq__saga_state state; /* of a list; RELMQ__SAGA_NEW: all */
	size_t limit;
	bool stuck, json, forced;
} relmq__sagas_request;

int relmq__sagas_list(relmq__db *db, const relmq__sagas_request *r);
/** `found`: the sagas with the request's id, at least one. */
int relmq__sagas_show(const relmq__sagas *found, const relmq__sagas_request *r);
int relmq__sagas_change(relmq__db *db, const relmq__sagas *found, const relmq__sagas_request *r);

/* json.c */
/** Appends `before` and a member; NULL and "" become null. */
void relmq__sagas_json_text(relmq__buf *out, const char *before, const char *name, const char *text);
/** The same for a time; 0 becomes null. */
void relmq__sagas_json_time(relmq__buf *out, const char *before, const char *name, int64_t at_us);
/** Appends the object of a saga, without its closing brace. */
void relmq__sagas_json_begin(relmq__buf *out, const relmq__seen_saga *saga, bool first);
/** Prints the buffer as a line and frees it. Returns the exit status. */
int relmq__sagas_json_print(relmq__buf *out);

#endif
