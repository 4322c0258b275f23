list(APPEND relmq_admin_sources
    admin/remove/inventory.c
    admin/remove/removal.c
    admin/remove/retire.c
    admin/remove/uninstall.c)
