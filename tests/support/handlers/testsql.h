/* tests/support/handlers/testsql.h - the sql kind without a worker: deliveries, handlers, and a table t (n, b, v) in a
 * private database. */
#ifndef RELMQ_TEST_SQL_H
#define RELMQ_TEST_SQL_H

#include "consumer/delivery/delivery.h"
#include "consumer/handlers/sql/sql.h"
#include "support/env/testdb.h"

#define BYTES(literal) literal, sizeof(literal) - 1

extern relmq__buf scratch;

/** A TestSuite's .init and .fini. */
void sql_open(void);
void sql_close(void);

/** All rows of a query as text: fields by "|", rows by "\n". */
void expect_rows(const char *sql, const char *rows);

/** `headers` is JSON. */
relmq_delivery *deliver(const char *id, const char *headers, const void *body, size_t len);
/** Opens a handler with one statement. */
relmq__handler *open_handler(const char *sql);
/** One call of run_batch, with all the time that it needs. */
relmq_verdict run_together(relmq__handler *h, relmq_delivery **ds, size_t n, size_t *ran);

#endif
