list(APPEND relmq_admin_sources
    admin/show/status/command.c
    admin/show/status/json.c
    admin/show/status/summary.c
    admin/show/status/text.c)
