list(APPEND relmq_library_sources
    common/records/action_table.c
    common/records/append.c
    common/records/bindings.c
    common/records/broker_row.c
    common/records/envelope.c
    common/records/failure_table.c
    common/records/heartbeat.c
    common/records/inbox.c
    common/records/layout.c
    common/records/loss.c
    common/records/queue_row.c
    common/records/reason.c
    common/records/report.c
    common/records/report_read.c
    common/records/routes.c
    common/records/seal.c
    common/records/transitions.c)
