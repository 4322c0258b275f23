list(APPEND relmq_admin_sources
    admin/pause/command.c
    admin/pause/pause.c)
