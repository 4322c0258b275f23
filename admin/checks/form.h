/* admin/checks/form.h - what is equal: gives each number and each time one spelling. Nothing is rounded. */
#ifndef RELMQ_ADMIN_CHECKS_FORM_H
#define RELMQ_ADMIN_CHECKS_FORM_H

#include <stdint.h>

#include "admin/checks/row.h"
#include "base/buf.h"

enum { RELMQ__FORM_SIZE = 1024 };

/* How the texts of one column are read. */
typedef struct relmq__normal_form {
	bool numbers, times;
	bool dates;        /* with `times`: a date stands for its midnight */
	bool clocks, json; /* the column is a TIME; it may hold JSON arrays and objects */
	bool has_offset;   /* times are shown at `offset_s`, and not in the zone of the process */
	int64_t offset_s;
} relmq__normal_form;

/** Returns `v`, or its shortest spelling in `room`: 1.50 and 15e-1 become 1.5, and 2026-03-01T02:00:00.000Z becomes
 *  2026-03-01 10:00:00 in Shanghai. */
relmq__check_value relmq__normal_form_apply(
    const relmq__normal_form *form, relmq__check_value v, char room[RELMQ__FORM_SIZE]);
/** Drops trailing zeros from a TIME and from the items of JSON; the result is only for comparing. Returns `v`, a part
 *  of it, or a text in `room`: 10:00:00.500 becomes 10:00:00.5, and [1.50, "10:00:00.000"] becomes [1.5,"10:00:00"].
 *  Without memory, `room` has failed. */
relmq__check_value relmq__precision_drop(const relmq__normal_form *form, relmq__check_value v, relmq__buf *room);
bool relmq__normal_form_equal(const relmq__normal_form *form, const relmq__check_value *a, const relmq__check_value *b);

#endif
