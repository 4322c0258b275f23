/* admin/usage/usage.h - the options, subcommands and manual of `relmq`, for the table of commands in admin/main.c. */
#ifndef RELMQ_ADMIN_USAGE_USAGE_H
#define RELMQ_ADMIN_USAGE_USAGE_H

#include "program/usage.h"

enum { RELMQ__NAME_ARG_MAX = 255 }; /* bytes of a name, key or id on the command line */

/* clang-format off */
#define RELMQ__YES_OPTION { "--yes", .help = "make the change; without it, this is a dry run" }
/* clang-format on */

/* install.c */
extern const relmq__option relmq__usage_init_options[];
extern const relmq__option relmq__usage_setup_options[];
extern const relmq__option relmq__usage_migrate_options[];
extern const relmq__option relmq__usage_adopt_options[];
extern const relmq__option relmq__usage_uninstall_options[];
extern const relmq__option relmq__usage_purge_options[];
extern const relmq__command relmq__usage_purge_commands[];

/* develop.c */
extern const relmq__option relmq__usage_send_options[];
extern const relmq__option relmq__usage_try_options[];
extern const relmq__option relmq__usage_run_options[];
extern const relmq__option relmq__usage_tail_options[];

/* watch.c */
extern const relmq__option relmq__usage_status_options[];
extern const relmq__option relmq__usage_trace_options[];
extern const relmq__option relmq__usage_reconcile_options[];
extern const relmq__option relmq__usage_test_alert_options[];

/* repair.c */
extern const relmq__command relmq__usage_outbox_commands[];
extern const relmq__command relmq__usage_waiting_commands[];
extern const relmq__option relmq__usage_saga_options[];
extern const relmq__command relmq__usage_saga_commands[];
extern const relmq__command relmq__usage_queue_commands[];
extern const relmq__option relmq__usage_erase_options[];

/* recover.c */
extern const relmq__option relmq__usage_restored_options[];
extern const relmq__option relmq__usage_resend_options[];
extern const relmq__option relmq__usage_acknowledge_options[];

/* manual.c */
extern const relmq__manual relmq__usage_manual;

#endif
