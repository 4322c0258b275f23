list(APPEND relmq_admin_sources
    admin/audit/services/answer.c
    admin/audit/services/ask.c
    admin/audit/services/own_queue.c
    admin/audit/services/subscriber.c
    admin/audit/services/summary.c)
