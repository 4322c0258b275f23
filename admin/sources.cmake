list(APPEND relmq_admin_sources
    admin/main.c
    admin/install/migrate.c
    admin/install/purge.c
    admin/run.c
    admin/shell.c)
foreach(folder adopt audit/recover audit/rounds audit/services broker/policy broker/verify checks develop/idle
    develop/trying health/alerts health/inspect health/rules install/erase install/handover install/init install/remove
    install/setup lookup messages/outbox messages/pause messages/waiting show/page show/serve show/status trace/actions
    trace/saga trace/timeline usage)
  include(admin/${folder}/sources.cmake)
endforeach()
