list(APPEND relmq_admin_sources
    admin/install/handover/accounts.c
    admin/install/handover/broker.c
    admin/install/handover/grants.c)
