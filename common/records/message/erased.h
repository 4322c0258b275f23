/* records/message/erased.h - what `relmq erase` leaves in the rows that stay. */
#ifndef RELMQ_RECORDS_MESSAGE_ERASED_H
#define RELMQ_RECORDS_MESSAGE_ERASED_H

#define RELMQ__ERASED     "erased" /* stands in the place of an error text */
#define RELMQ__SQL_ERASED "'" RELMQ__ERASED "'"
#define RELMQ__ERASE_KIND "erase" /* of the action in message_action */

#endif
