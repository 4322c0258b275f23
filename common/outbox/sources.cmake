list(APPEND relmq_library_sources
    common/outbox/backlog.c
    common/outbox/columns.c
    common/outbox/edit.c
    common/outbox/indexes.c
    common/outbox/json.c
    common/outbox/message.c
    common/outbox/moved.c
    common/outbox/outbox.c
    common/outbox/parent.c
    common/outbox/saga_rows.c)
