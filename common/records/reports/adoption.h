/* records/reports/adoption.h - what `relmq adopt`, the relay and `relmq status` agree on about an adopted table. */
#ifndef RELMQ_RECORDS_REPORTS_ADOPTION_H
#define RELMQ_RECORDS_REPORTS_ADOPTION_H

/* relmq_adoption.message holds SQL expressions for these columns of message_outbox, then for status and last_error. */
#define RELMQ__MESSAGE_COLUMNS "msg_id, business_key, exchange, routing_key, type, content_type, headers, payload"
#define RELMQ__AFTER_MSG_ID    ",\n  " /* ends the first of those expressions, in every release */

/* The in_database of a table that lies in relmq's database: a copy of that database reads its own table. */
#define RELMQ__SQL_BESIDE_OUTBOX "''"
#define RELMQ__THIS_DATABASE     "CONVERT(DATABASE() USING utf8mb4) COLLATE utf8mb4_bin"
#define RELMQ__ADOPTED_DATABASE  "IF(in_database = " RELMQ__SQL_BESIDE_OUTBOX ", " RELMQ__THIS_DATABASE ", in_database)"
/* True for a row of relmq_adoption that was restored under another database name, while the adopted table stayed in the
 * application's database. A relay of the copy would take rows away from the original installation. */
#define RELMQ__ADOPTION_IS_COPY "(in_database <> " RELMQ__SQL_BESIDE_OUTBOX " AND home <> " RELMQ__THIS_DATABASE ")"

/* The named lock that `relmq adopt --yes` holds while it runs. */
#define RELMQ__ADOPT_LOCK "CONCAT('relmq.adopt.', CRC32(DATABASE()))"

/* relmq's triggers on a table. The format takes the names of the database and the table: if they are not constants,
 * MariaDB opens every table of the server. */
#define RELMQ__OUR_TRIGGERS                                                                                \
	"information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = %s:text AND EVENT_OBJECT_TABLE = %s:text" \
	" AND LEFT(TRIGGER_NAME, 6) = 'relmq_'"

/* A member of a relay's report. Relays that are too old to read adopted tables lack it. */
#define RELMQ__READS_TABLES "reads_tables"

#endif
