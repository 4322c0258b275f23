list(APPEND relmq_admin_sources
    admin/develop/idle/broker.c
    admin/develop/idle/left.c
    admin/develop/idle/tables.c
    admin/develop/idle/wait.c)
