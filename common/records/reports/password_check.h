/* records/reports/password_check.h - what a daemon finds out about its passwords before it reports. */
#ifndef RELMQ_RECORDS_REPORTS_PASSWORD_CHECK_H
#define RELMQ_RECORDS_REPORTS_PASSWORD_CHECK_H

#include "settings/values.h"

/** Call before each report. Every 10 s, it reads the servers' password files again, and tries a new password of the
 *  database with one login. Open sessions would hide a wrong file until the next start. `*due_ms` is 0 at first. */
void relmq__passwords_check(const relmq__settings *s, int64_t *due_ms);

#endif
