/* admin/reconcile/warnings.h - finds the warning with which a server tells of a cut list or value. */
#ifndef RELMQ_ADMIN_RECONCILE_WARNINGS_H
#define RELMQ_ADMIN_RECONCILE_WARNINGS_H

#include "db/session.h"

/** Before the SELECT: makes the session keep as many warnings as the server and the account allow. */
RELMQ_CHECK relmq_code relmq__warnings_keep(relmq__db *db, relmq_error *err);
/** After its last row. RELMQ_EDB also when a warning tells of a cut, or when the server has not kept every warning. */
RELMQ_CHECK relmq_code relmq__warnings_check(relmq__db *db, relmq_error *err);

#endif
