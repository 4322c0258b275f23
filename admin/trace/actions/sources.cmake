list(APPEND relmq_admin_sources
    admin/trace/actions/actions.c
    admin/trace/actions/results.c
    admin/trace/actions/targets.c)
