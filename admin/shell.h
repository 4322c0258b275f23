/* admin/shell.h - the command line of the database's own client, for what no command of relmq shows. */
#ifndef RELMQ_ADMIN_SHELL_H
#define RELMQ_ADMIN_SHELL_H

#include "program/proposal.h"
#include "settings/hosts.h"
#include "settings/values.h"

/** Appends a command that runs `sql` on the configured database, as the configured user. It says where the password is,
 *  or asks for it. `at` is the server that a session has reached; if it is zeroed, the first configured one counts. */
void relmq__shell_mysql(
    relmq__buf *out, const relmq__mysql_settings *s, const relmq__hosts *at, const char *options, const char *sql);

#endif
