/* admin/page/labels.h - numbers and times as the page shows them. A label is returned by value, so
 * `.text` can be an argument of RELMQ__HTML. A negative number means "not known" and gives a dash. */
#ifndef RELMQ_ADMIN_PAGE_LABELS_H
#define RELMQ_ADMIN_PAGE_LABELS_H

#include <stdint.h>

typedef struct relmq__label {
	char text[40];
} relmq__label;

relmq__label relmq__label_count(int64_t count);  /* "1,234,567" */
relmq__label relmq__label_span(int64_t ms);      /* "25 ms", "2.5 s", "12 min", "3 h 5 min", "4 days" */
relmq__label relmq__label_time(int64_t unix_us); /* "2025-03-01 03:04:05", in UTC */

#endif
