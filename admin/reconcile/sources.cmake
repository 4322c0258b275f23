# These files know no database, and unit tests link them.
set(relmq_reconcile_plain
    admin/reconcile/findings.c
    admin/reconcile/row.c
    admin/reconcile/sorter.c
    admin/reconcile/spill_file.c
    admin/reconcile/form.c
    admin/reconcile/line.c
    admin/reconcile/zone.c)
list(TRANSFORM relmq_reconcile_plain PREPEND ${PROJECT_SOURCE_DIR}/)
list(APPEND relmq_admin_sources ${relmq_reconcile_plain}
    admin/reconcile/command.c
    admin/reconcile/history.c
    admin/reconcile/print.c
    admin/reconcile/compare.c
    admin/reconcile/look.c
    admin/reconcile/side_command.c
    admin/reconcile/select.c
    admin/reconcile/sink.c)
include(admin/reconcile/repair/sources.cmake)
