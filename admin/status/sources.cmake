list(APPEND relmq_admin_sources
    admin/status/command.c
    admin/status/json.c
    admin/status/text.c)
