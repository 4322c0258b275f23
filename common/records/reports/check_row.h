/* records/reports/check_row.h - the special values in a row of message_check. Beside the runs of checks, the table has
 * three kinds of row of `relmq adopt`, under names that no check can have. */
#ifndef RELMQ_RECORDS_REPORTS_CHECK_ROW_H
#define RELMQ_RECORDS_REPORTS_CHECK_ROW_H

/* message_check.outcome */
typedef enum relmq__check_outcome {
	RELMQ__CHECK_EQUAL = 1,
	RELMQ__CHECK_DIFFERS = 2,
	RELMQ__CHECK_FAILED = 3
} relmq__check_outcome;

#define RELMQ__SQL_CHECK_NO_RUN "0" /* the outcome in the rows of `relmq adopt` */

/* Begins an adopted table's tag; a digest of the table's name and a blank follow. The record of a finished adoption has
 * the tag as its name. */
#define RELMQ__ADOPTION_TAG "relmq adopt "
#define RELMQ__IS_RECORD    "name LIKE '" RELMQ__ADOPTION_TAG "%'"
/* The columns in which the record of an adoption keeps its facts. */
#define RELMQ__RECORD_FULL_NAME "error"    /* DATABASE.TABLE */
#define RELMQ__RECORD_FACTS     "examples" /* a JSON array, with the four values below in their order */
#define RELMQ__RECORD_DATABASE  "JSON_EXTRACT(" RELMQ__RECORD_FACTS ", '$[0]')"
#define RELMQ__RECORD_TABLE     "JSON_EXTRACT(" RELMQ__RECORD_FACTS ", '$[1]')"
#define RELMQ__RECORD_ACCOUNT   "JSON_EXTRACT(" RELMQ__RECORD_FACTS ", '$[2]')" /* of the triggers */
#define RELMQ__RECORD_COMMAND   "JSON_EXTRACT(" RELMQ__RECORD_FACTS ", '$[3]')" /* of the dry run */

/* Begins the name of a row that says that an adopted table's row ids have begun again; a digest of the table's name
 * follows. The number of these rows goes into the ids of the table's messages. */
#define RELMQ__GENERATION_NAME "relmq ids "

/* Begins the name of a row that keeps relmq_adoption.highest_taken after an undo, in the column `examples`. A digest of
 * the table's name and of the SQL for its message ids follows. */
#define RELMQ__TAKEN_NAME "relmq taken "

#endif
