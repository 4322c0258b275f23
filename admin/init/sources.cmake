list(APPEND relmq_admin_sources
    admin/init/command.c
    admin/init/files.c
    admin/init/servers.c
    admin/init/text.c)
