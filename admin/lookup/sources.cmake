list(APPEND relmq_admin_sources
    admin/lookup/sagas.c
    admin/lookup/state.c
    admin/lookup/where.c)
