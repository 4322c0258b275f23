/* needs/check.h - asks the server whether a program has the tables, columns and rights of needs/tables.h. A relay or a
 * consumer runs with all of them or not at all, so no other code has a second way for a missing one. */
#ifndef RELMQ_NEEDS_CHECK_H
#define RELMQ_NEEDS_CHECK_H

#include <stdatomic.h>

#include "db/session.h"
#include "needs/needs.h"

/** For a program that also works on missing or old tables: checks only the rights. Reads and changes no row.
 *  @retval RELMQ_ESCHEMA the text has the GRANT to run */
[[nodiscard]] relmq_code relmq__rights_check(
    relmq__needer program, relmq__db *db, const relmq__settings *s, relmq__error *err);

/** Zero at first. All sessions of a daemon share one. */
typedef struct relmq__needs {
	_Atomic uint64_t passed_at; /* 1 more than relmq__db_refusals() at the last check that has passed */
} relmq__needs;

/** Asks the server at the first call, and again if it has refused a statement of this process since. Otherwise does no
 *  I/O. Reads and changes no row. Call outside a transaction.
 *  @retval RELMQ_ESCHEMA the text has the command or the GRANT to run. Until a check has passed, RELMQ_F_FATAL is set;
 *      afterwards the lack is an outage. */
[[nodiscard]] relmq_code relmq__needs_check(
    relmq__needs *needs, relmq__needer daemon, relmq__db *db, const relmq__settings *s, relmq__error *err);
/** For a new session: relmq__schema_check_version() with `has_passed`, and then the check above. */
[[nodiscard]] relmq_code relmq__needs_check_session(relmq__needs *needs, relmq__needer daemon, relmq__db *db,
    const relmq__settings *s, bool has_passed, relmq__error *err);

#endif
