list(APPEND relmq_admin_sources
    admin/install/init/command.c
    admin/install/init/files.c
    admin/install/init/secrets.c
    admin/install/init/servers.c
    admin/install/init/text.c
    admin/install/init/tls.c)
