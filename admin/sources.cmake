list(APPEND relmq_admin_sources
    admin/main.c
    admin/migrate.c
    admin/purge.c
    admin/run.c
    admin/shell.c)
foreach(folder adopt init setup policy verify pause remove recover erase outbox status problems alerts trace trying
    reconcile saga lookup waiting audit services actions serve page idle usage)
  include(admin/${folder}/sources.cmake)
endforeach()
