/* records/reports/fallbacks.h - the member "fallbacks", which the reports of relays, consumers and `relmq serve`
 * share. */
#ifndef RELMQ_RECORDS_REPORTS_FALLBACKS_H
#define RELMQ_RECORDS_REPORTS_FALLBACKS_H

#include <jansson.h>

#include "base/fallback.h"

/** A new array. NULL: out of memory. */
json_t *relmq__fallbacks_to_json(const relmq__fallbacks *all);
/** A new text with that array, for this process's fallbacks. NULL: out of memory. */
char *relmq__fallbacks_text(void);
/** Reads the member of a report, which may be NULL or lack it. */
void relmq__fallbacks_from_report(relmq__fallbacks *out, const json_t *report);

#endif
