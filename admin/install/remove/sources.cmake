list(APPEND relmq_admin_sources
    admin/install/remove/inventory.c
    admin/install/remove/order.c
    admin/install/remove/removal.c
    admin/install/remove/retire.c
    admin/install/remove/uninstall.c)
