/* admin/reconcile/command.h - `relmq reconcile`: reads the command line, and runs checks one after the other. */
#ifndef RELMQ_ADMIN_RECONCILE_COMMAND_H
#define RELMQ_ADMIN_RECONCILE_COMMAND_H

#include "program/args.h"
#include "settings/settings.h"

/** Exit status 1: a check has a finding, or has failed. The other checks still run. */
int relmq__admin_reconcile(const relmq__settings *s, const relmq__args *a);
/** For --check-config: zones and statements, as far as no server is needed. */
RELMQ_CHECK relmq_code relmq__reconcile_check(const relmq__settings *s, relmq_error *err);

#endif
