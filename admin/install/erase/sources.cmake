list(APPEND relmq_admin_sources
    admin/install/erase/cancel.c
    admin/install/erase/command.c
    admin/install/erase/erasure.c
    admin/install/erase/find.c
    admin/install/erase/quotes.c
    admin/install/erase/remove.c
    admin/install/erase/sagas.c
    admin/install/erase/scope.c
    admin/install/erase/work_queues.c)
