/* records/message/repair.h - the headers that `relmq reconcile` gives a repair, and that a consumer reads. */
#ifndef RELMQ_RECORDS_MESSAGE_REPAIR_H
#define RELMQ_RECORDS_MESSAGE_REPAIR_H

/* The repair's own id. A message that has only inherited the headers has another id, and is no repair. */
#define RELMQ__REPAIR_H_ID "x-relmq-repair-id"
/* The id of the original message, which the repair replaces. */
#define RELMQ__REPAIR_H_ORIGINAL "x-relmq-repairs"
/* The ids of earlier repairs of the same key, with blanks between them. */
#define RELMQ__REPAIR_H_EARLIER "x-relmq-repair-earlier"
/* A time in microseconds since 1970: the check has seen the effect of every handler that ran before it. */
#define RELMQ__REPAIR_H_SETTLED_US "x-relmq-repair-settled-us"
/* Its own id, on a repair that has no original and none of the other headers. Its check is `repeatable`. */
#define RELMQ__REPAIR_H_REPEATABLE "x-relmq-repair-repeatable"

enum { RELMQ__REPAIR_EARLIER_MAX = 16, RELMQ__REPAIR_ORIGINAL_MAX = 255 /* bytes */ };

#endif
