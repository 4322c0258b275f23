/* support/env/testdb.h - a private database and a session, one for each process, for tests that need neither a broker
 * nor relmq's schema. No code may depend on the character set of this database. */
#ifndef RELMQ_TEST_DB_H
#define RELMQ_TEST_DB_H

#include "db/session.h"
#include "support/tiers.h"

enum { LOCK_WAIT_S = 5 };

extern relmq__mysql_settings settings; /* for further sessions */
extern char database[64];
extern relmq__db db;
extern relmq__error err;
extern relmq_error api_err; /* for calls of the public API */

/** May be a TestSuite's .init and .fini. */
void create_database(void);
void drop_database(void);

void run_sql(const char *sql);
/** First column of the first row. */
int64_t number(const char *sql);

#endif
