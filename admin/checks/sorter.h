/* admin/checks/sorter.h - takes any number of rows in any order, and gives them back by key, in constant
 * memory. Rows go to a spill file in sorted runs, which are merged while they are read. */
#ifndef RELMQ_ADMIN_CHECKS_SORTER_H
#define RELMQ_ADMIN_CHECKS_SORTER_H

#include "admin/checks/row.h"
#include "admin/checks/spill_file.h"

enum { RELMQ__SORTER_RUN_BYTES = RELMQ__SPILL_HEAD + RELMQ__CHECK_ROW_MAX }; /* memory to read one sorted run */

typedef struct relmq__sorter relmq__sorter;

/** `memory` must be at least 2 * RELMQ__SORTER_RUN_BYTES. `directory` is borrowed. Free *out after a failure too. */
[[nodiscard]] relmq_code relmq__sorter_new(
    relmq__sorter **out, const char *directory, size_t memory, relmq__error *err);
void relmq__sorter_free(relmq__sorter *s);
[[nodiscard]] relmq_code relmq__sorter_add(relmq__sorter *s, const relmq__check_row *row, relmq__error *err);
/** Call after the last row, and again until *ready. Each call merges as many runs as the memory can read. */
[[nodiscard]] relmq_code relmq__sorter_finish(relmq__sorter *s, bool *ready, relmq__error *err);
/** The row with the lowest key, valid until relmq__sorter_pop(); NULL at the end. */
const relmq__check_row *relmq__sorter_top(const relmq__sorter *s);
[[nodiscard]] relmq_code relmq__sorter_pop(relmq__sorter *s, relmq__error *err);

#endif
