list(APPEND relmq_admin_sources
    admin/main.c
    admin/migrate.c
    admin/outbox/change.c
    admin/outbox/list.c
    admin/outbox/outbox.c
    admin/outbox/rows.c
    admin/outbox/show.c
    admin/status/relays.c
    admin/status/status.c)
foreach(folder outbox status problems alerts trace reconcile saga serve page)
  include(admin/${folder}/sources.cmake)
endforeach()
