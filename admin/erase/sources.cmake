list(APPEND relmq_admin_sources
    admin/erase/cancel.c
    admin/erase/command.c
    admin/erase/erasure.c
    admin/erase/find.c
    admin/erase/quotes.c
    admin/erase/remove.c
    admin/erase/sagas.c
    admin/erase/scope.c)
