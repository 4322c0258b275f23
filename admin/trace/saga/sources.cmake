list(APPEND relmq_admin_sources
    admin/trace/saga/change.c
    admin/trace/saga/command.c
    admin/trace/saga/list.c
    admin/trace/saga/show.c)
