list(APPEND relmq_library_sources
    common/mq/acks.c
    common/mq/connection.c
    common/mq/dispatcher.c
    common/mq/message/encode.c
    common/mq/message/message.c
    common/mq/message/number.c
    common/mq/message/table.c
    common/mq/message/typed_json.c
    common/mq/send/confirm.c
    common/mq/send/isolation.c
    common/mq/send/output.c
    common/mq/send/pause.c
    common/mq/send/sender.c
    common/mq/send/sender_overdue.c
    common/mq/tls.c
    common/mq/topology.c
    common/mq/watchdog.c)
