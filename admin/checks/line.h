/* admin/checks/line.h - reads one line of a command's output: [key], [key, value] or [key, value, message
 * id]. */
#ifndef RELMQ_ADMIN_CHECKS_LINE_H
#define RELMQ_ADMIN_CHECKS_LINE_H

#include "admin/checks/row.h"
#include "base/buf.h"
#include "base/error.h"

enum { RELMQ__CHECK_COLUMNS = 3 };

typedef struct relmq__check_line {                      /* zeroed before the first use */
	relmq__check_value items[RELMQ__CHECK_COLUMNS]; /* point into the text or into `decoded`; NULL beyond `count` */
	unsigned count;                                 /* 0: the line is blank */
	relmq__buf decoded[RELMQ__CHECK_COLUMNS];
} relmq__check_line;

/** Parses one line; true and false become the numbers 1 and 0. The error text of RELMQ_EINVAL continues a sentence that
 *  begins like "line 7 ". */
[[nodiscard]] relmq_code relmq__check_line_parse(
    relmq__check_line *line, const char *text, size_t len, relmq__error *err);
void relmq__check_line_free(relmq__check_line *line);

#endif
