/* admin/checks/repair/repair.h - writes messages that repair the findings of a check. README.md has the rules. */
#ifndef RELMQ_ADMIN_CHECKS_REPAIR_REPAIR_H
#define RELMQ_ADMIN_CHECKS_REPAIR_REPAIR_H

#include "admin/checks/repair/report.h"
#include "admin/checks/result.h"
#include "db/session.h"

/** Call after every complete run, also without --repair: the repairs of differences that are gone are closed. `db` is
 *  writable and outside a transaction. Each repair is committed by itself, so `out` is valid also after an error. */
[[nodiscard]] relmq_code relmq__repair_run(relmq__repair_report *out, relmq__db *db, const relmq__settings *settings,
    const relmq__check_result *result, relmq__repair_mode mode, relmq__error *err);
/** Closes the open repairs of a check, so that a run may repair their keys again. `key` NULL: those of all keys. */
[[nodiscard]] relmq_code relmq__repairs_close(
    relmq__db *db, const char *check, const char *key, uint64_t *changed, relmq__error *err);

#endif
