list(APPEND relmq_admin_sources
    admin/broker/verify/broker.c
    admin/broker/verify/exchange.c
    admin/broker/verify/flaw.c
    admin/broker/verify/partitions.c
    admin/broker/verify/queue.c)
