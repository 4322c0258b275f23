list(APPEND relmq_admin_sources
    admin/trace/timeline/command.c
    admin/trace/timeline/history.c
    admin/trace/timeline/json.c
    admin/trace/timeline/message.c
    admin/trace/timeline/rows.c
    admin/trace/timeline/rows_deferred.c
    admin/trace/timeline/rows_failed.c
    admin/trace/timeline/rows_inbox.c
    admin/trace/timeline/rows_outbox.c
    admin/trace/timeline/saga.c
    admin/trace/timeline/search.c
    admin/trace/timeline/services.c
    admin/trace/timeline/steps.c
    admin/trace/timeline/timeline.c
    admin/trace/timeline/trace.c)
