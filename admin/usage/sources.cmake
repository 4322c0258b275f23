list(APPEND relmq_admin_sources
    admin/usage/develop.c
    admin/usage/install.c
    admin/usage/manual.c
    admin/usage/recover.c
    admin/usage/repair.c
    admin/usage/watch.c)
