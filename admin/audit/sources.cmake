list(APPEND relmq_admin_sources
    admin/audit/command.c
    admin/audit/failed.c
    admin/audit/watermark.c
    admin/audit/round.c
    admin/audit/services.c
    admin/audit/store.c)
