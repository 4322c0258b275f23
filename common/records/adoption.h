/* records/adoption.h - what `relmq adopt`, the relay and `relmq status` agree on about a row of relmq_adoption. */
#ifndef RELMQ_RECORDS_ADOPTION_H
#define RELMQ_RECORDS_ADOPTION_H

/* The column `message` has the values of these, and then those of status and last_error. */
#define RELMQ__MESSAGE_COLUMNS  "msg_id, business_key, exchange, routing_key, type, content_type, headers, payload"

#define RELMQ__THIS_DATABASE    "CONVERT(DATABASE() USING utf8mb4) COLLATE utf8mb4_bin"
#define RELMQ__ADOPTED_DATABASE "IF(in_database = '', " RELMQ__THIS_DATABASE ", in_database)"
/* The row came with a dump under another name, and its table did not. A relay would take the original's rows. */
#define RELMQ__ADOPTION_IS_COPY "(in_database <> '' AND home <> " RELMQ__THIS_DATABASE ")"

/* The member of a relay's report that older relays lack. */
#define RELMQ__READS_TABLES "reads_tables"

#endif
