list(APPEND relmq_admin_sources
    admin/messages/waiting/command.c
    admin/messages/waiting/find.c)
