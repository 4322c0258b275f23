/* schema/fix.h - what a migration does about the differences that compare.h finds. */
#ifndef RELMQ_SCHEMA_FIX_H
#define RELMQ_SCHEMA_FIX_H

#include "schema/compare.h"
#include "schema/statement.h"

/** Notes each foreign table. @retval RELMQ_ESCHEMA a table is foreign */
[[nodiscard]] relmq_code relmq__fix_refuse_foreign(
    const relmq__db *db, const relmq__differences *all, relmq__fix_note *note, relmq__error *err);
/** Fixes what it can, and notes each difference. Never keeps writers out of a large table: such a statement is left to
 *  the operator. `*left` gets the RELMQ_ESCHEMA that names a table which still differs, and is else unchanged. */
[[nodiscard]] relmq_code relmq__fix(const relmq__migrate_lock *lock, const relmq__differences *all,
    relmq__fix_note *note, relmq__error *left, relmq__error *err);

#endif
