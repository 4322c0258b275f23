list(APPEND relmq_admin_sources
    admin/checks/repair/attempt.c
    admin/checks/repair/ledger.c
    admin/checks/repair/standing.c
    admin/checks/repair/repair.c
    admin/checks/repair/report.c
    admin/checks/repair/statement.c)
