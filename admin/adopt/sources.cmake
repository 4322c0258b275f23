list(APPEND relmq_admin_sources
    admin/adopt/command.c
    admin/adopt/expression.c
    admin/adopt/mapping.c
    admin/adopt/print.c
    admin/adopt/questions.c
    admin/adopt/reading.c
    admin/adopt/receivers.c
    admin/adopt/record.c
    admin/adopt/renamed.c
    admin/adopt/sent.c
    admin/adopt/session.c
    admin/adopt/table.c
    admin/adopt/takeover.c
    admin/adopt/triggers.c)
