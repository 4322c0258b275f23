list(APPEND relmq_admin_sources
    admin/audit/rounds/command.c
    admin/audit/rounds/failed.c
    admin/audit/rounds/watermark.c
    admin/audit/rounds/round.c
    admin/audit/rounds/services.c
    admin/audit/rounds/store.c)
