list(APPEND relmq_admin_sources
    admin/verify/broker.c
    admin/verify/exchange.c
    admin/verify/flaw.c
    admin/verify/partitions.c
    admin/verify/queue.c)
