/* consumer/handlers/sql/sql.h - the `sql` kind. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_SQL_H
#define RELMQ_CONSUMER_HANDLERS_SQL_SQL_H

#include "consumer/queue/handler.h"

/** `sql`: statements with named parameters. Checks the templates; no I/O. `settings` must outlive the handler.
 *  RELMQ_ECONFIG. */
[[nodiscard]] relmq_code relmq__handler_sql_open(
    relmq__handler **out, const relmq__handler_settings *settings, relmq__error *err);

/** For setup and `relmq try`: calls `warn` for each statement that would lock what it reads in the session that the
 *  queue `q` gets from the server of `db`. Sends nothing. */
void relmq__handler_sql_warn(
    const relmq__handler *base, const relmq__consumer_queue *q, relmq__db *db, void (*warn)(const char *line));

/* Lets `relmq try` watch the statements; defined in batch.h. */
struct relmq__sql_observer;
/** The statements for the message; NULL: it has none. */
const struct relmq__sql_set *relmq__handler_sql_choose(const relmq__handler *h, relmq_delivery *d);
void relmq__handler_sql_observe(relmq__handler *h, const struct relmq__sql_observer *observer);

#endif
