list(APPEND relmq_admin_sources
    admin/services/answer.c
    admin/services/ask.c
    admin/services/own_queue.c
    admin/services/subscriber.c
    admin/services/summary.c)
