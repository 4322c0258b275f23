/* admin/adopt/triggers.h - the triggers' text, and the rights and the lock to change them. */
#ifndef RELMQ_ADMIN_ADOPT_TRIGGERS_H
#define RELMQ_ADMIN_ADOPT_TRIGGERS_H

#include "admin/adopt/adopt.h"

/** The trigger's name, which holds a digest of the mapping. */
const char *relmq__trigger_name(relmq__adoption *a, relmq__trigger t);
/** The CREATE TRIGGER statement, which must run in the table's database. */
const char *relmq__trigger_create_sql(relmq__adoption *a, relmq__trigger t);
const char *relmq__trigger_drop_sql(relmq__adoption *a, const char *name);
/** SQL for the 32 digits that identify a row of the application's table. A staged message has them in last_error, after
 *  the table's tag and before any fault. */
const char *relmq__adopt_row_digest_sql(relmq__adoption *a);
/** Fails if the account could not create the triggers, or could not run them. Does not lock the old table. */
void relmq__adopt_check_rights(relmq__adoption *a);
/** For a table that seems gone: refuses if the table, or its triggers under another table's name, may only be hidden
 *  from the account. */
void relmq__adopt_check_gone(relmq__adoption *a);
/** Fails if the account cannot insert into the outbox, or cannot mark or delete the table's rows. */
void relmq__adopt_check_writes(relmq__adoption *a);
/** Waits until no transaction uses the table, and keeps all others out until relmq__adopt_unlock(). `meanwhile` runs
 *  before each attempt, and may be NULL. */
void relmq__adopt_lock(relmq__adoption *a, const char *table, void (*meanwhile)(relmq__adoption *a));
void relmq__adopt_unlock(relmq__adoption *a);

#endif
