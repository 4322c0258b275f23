list(APPEND relmq_admin_sources
    admin/idle/broker.c
    admin/idle/left.c
    admin/idle/tables.c
    admin/idle/wait.c)
