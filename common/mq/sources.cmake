list(APPEND relmq_library_sources
    common/mq/acks.c
    common/mq/confirm.c
    common/mq/connection.c
    common/mq/dispatcher.c
    common/mq/encode.c
    common/mq/encoding.c
    common/mq/message.c
    common/mq/number.c
    common/mq/output.c
    common/mq/sender.c
    common/mq/sender_overdue.c
    common/mq/table.c
    common/mq/tls.c
    common/mq/topology.c
    common/mq/typed_json.c
    common/mq/watchdog.c
    common/mq/window.c)
