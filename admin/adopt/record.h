/* admin/adopt/record.h - the adoption's rows in message_check. */
#ifndef RELMQ_ADMIN_ADOPT_RECORD_H
#define RELMQ_ADMIN_ADOPT_RECORD_H

#include "admin/adopt/adopt.h"

/** The statements that delete and insert the adoption's record in message_check. */
const char *relmq__adopt_delete_record_sql(relmq__adoption *a);
const char *relmq__adopt_insert_record_sql(relmq__adoption *a);
/** The command in the adoption's record; "" if there is none. */
const char *relmq__adopt_recorded_command(relmq__adoption *a);
/** Fails if the account may not delete a record. Changes nothing. */
void relmq__adopt_try_record(relmq__adoption *a);
/** How often the adopted table's row ids have started again, as after a TRUNCATE. */
long long relmq__adopt_generations(relmq__adoption *a);
/** The statement that records in message_check that the table's row ids have begun again. */
const char *relmq__adopt_new_generation_sql(relmq__adoption *a);
/** Keep relmq_adoption.highest_taken from an undo to the next adoption whose SQL for the message ids is `id` too.
 *  "": nothing is stored. */
void relmq__adopt_store_taken(relmq__adoption *a, const char *id, const char *highest_taken);
const char *relmq__adopt_stored_taken(relmq__adoption *a, const char *id);

#endif
