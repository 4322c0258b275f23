/* publisher/store/pipeline.h - puts the outcomes of a pipeline (row.h) back into the order of its rows, so that the
 * store thread can treat the key as if it had one row in flight. No I/O. */
#ifndef RELMQ_PUBLISHER_STORE_PIPELINE_H
#define RELMQ_PUBLISHER_STORE_PIPELINE_H

#include "publisher/row.h"

enum { RELMQ__PIPELINE_MAX = 500 };

void relmq__pipeline_add(relmq__pipeline *p, relmq__row *row);
/** Removes the first row if it is confirmed. Any other row is removed only when all rows are back, and the rest must
 *  then be removed too. NULL: an outcome is still open, or the pipeline is empty. */
relmq__row *relmq__pipeline_take(relmq__pipeline *p);
/** All rows are back, and `first` was just removed without a confirm. Logs and counts the rows that were overtaken. */
size_t relmq__pipeline_overtaken(const relmq__row *first);

#endif
