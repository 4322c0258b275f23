list(APPEND relmq_admin_sources
    admin/trace/command.c
    admin/trace/history.c
    admin/trace/json.c
    admin/trace/message.c
    admin/trace/rows.c
    admin/trace/rows_deferred.c
    admin/trace/rows_failed.c
    admin/trace/rows_inbox.c
    admin/trace/rows_outbox.c
    admin/trace/saga.c
    admin/trace/search.c
    admin/trace/services.c
    admin/trace/steps.c
    admin/trace/timeline.c
    admin/trace/trace.c)
