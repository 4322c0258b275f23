/* base/db_error_text.h - keeps the values that a database's error quotes out of logs and alerts. */
#ifndef RELMQ_BASE_DB_ERROR_TEXT_H
#define RELMQ_BASE_DB_ERROR_TEXT_H

/** If the text has an error of the database that may quote a row's value, as in "Duplicate entry 'anna@example.com'",
 *  ends the text after that error's number, and returns true. */
bool relmq__db_error_cut_values(char *text);

#endif
