/* sql/checks.h - judges the text of the statements in `checks`, for `relmq reconcile` and for each program's
 * --check-config. Asks no server. */
#ifndef RELMQ_SQL_CHECKS_H
#define RELMQ_SQL_CHECKS_H

#include "settings/settings.h"
#include "sql/lexer.h"

enum { RELMQ__PARAM_KEY, RELMQ__PARAM_REPAIR_ID, RELMQ__PARAM_ORIGINAL_ID, RELMQ__PARAM_KIND, RELMQ__REPAIR_PARAMS };

/** RELMQ_ECONFIG, with a text that begins with "sql: ", unless `sql` is one SELECT without parameters and INTO. */
[[nodiscard]] relmq_code relmq__select_check(const char *sql, relmq__error *err);
/** RELMQ_ECONFIG: a statement of the check's `repair` cannot be used. */
[[nodiscard]] relmq_code relmq__repair_check(const relmq__check_settings *check, relmq__error *err);
/** Which parameter of a repair the token is. RELMQ__REPAIR_PARAMS: none. */
size_t relmq__repair_parameter(relmq__sql_token t);

#endif
