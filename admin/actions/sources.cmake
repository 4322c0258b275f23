list(APPEND relmq_admin_sources
    admin/actions/actions.c
    admin/actions/results.c
    admin/actions/targets.c)
