list(APPEND relmq_admin_sources
    admin/messages/pause/command.c
    admin/messages/pause/pause.c)
