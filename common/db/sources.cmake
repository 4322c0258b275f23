list(APPEND relmq_library_sources
    common/db/binlog_event.c
    common/db/classify.c
    common/db/client.c
    common/db/doorbell.c
    common/db/expiry.c
    common/db/guest.c
    common/db/list.c
    common/db/literal.c
    common/db/lock.c
    common/db/purger.c
    common/db/renewer.c
    common/db/session.c
    common/db/statements.c
    common/db/timeout.c
    common/db/tls.c
    common/db/multi_query.c
    common/db/writable.c)
