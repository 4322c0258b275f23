/* db/client.h - recognizes a MySQL client library that relmq was not built for.
 *
 * relmq cannot treat a MYSQL as opaque: only the member server_status tells whether a transaction is open, and
 * libmysqlclient has no function that returns it. The members lie at other offsets in libmariadb than in
 * libmysqlclient. Besides, the functions of one library crash on the MYSQL of the other.
 *
 * mysql_get_client_version() does not reveal the mistake. Both libraries version their symbols, so in a process that
 * has loaded both, relmq calls its own library while the application calls the other. Nor is a second library in the
 * process a mistake by itself. So the check asks which library has made the MYSQL in question. */
#ifndef RELMQ_DB_CLIENT_H
#define RELMQ_DB_CLIENT_H

#include <mysql.h>

#include "base/error.h"

/* The kind of statements that relmq will send on a MYSQL. */
typedef enum relmq__client_use { RELMQ__CLIENT_TEXT, RELMQ__CLIENT_PREPARED } relmq__client_use;

/** Call before any other use of a MYSQL, connected or not. Only reads `mysql`, and does no I/O. Refuses only what
 *  cannot work, so a compatible version or a second copy of relmq's client library passes. So does a MYSQL whose
 *  origin cannot be found.
 *
 *  @param subject begins the error text.
 *  @retval RELMQ_ECONFIG with RELMQ_F_FATAL: relmq cannot use this MYSQL. The text names both libraries. */
[[nodiscard]] relmq_code relmq__client_check(
    const MYSQL *mysql, relmq__client_use use, const char *subject, relmq__error *err);

/** Refuses a handler that is linked with a client library that cannot use relmq's `tx`.
 *
 *  @param scope the result of dlopen() for a plugin; RTLD_DEFAULT for a handler in the program.
 *  @retval RELMQ_ECONFIG with RELMQ_F_FATAL: the text names both libraries. */
[[nodiscard]] relmq_code relmq__client_check_handler(void *scope, relmq__error *err);

#endif
