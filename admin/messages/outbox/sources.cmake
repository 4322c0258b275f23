list(APPEND relmq_admin_sources
    admin/messages/outbox/change.c
    admin/messages/outbox/command.c
    admin/messages/outbox/list.c
    admin/messages/outbox/order.c
    admin/messages/outbox/retry.c
    admin/messages/outbox/rows.c
    admin/messages/outbox/show.c)
