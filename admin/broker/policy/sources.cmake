list(APPEND relmq_admin_sources
    admin/broker/policy/foreign.c
    admin/broker/policy/in_force.c
    admin/broker/policy/nodes.c
    admin/broker/policy/plan.c
    admin/broker/policy/policy.c)
