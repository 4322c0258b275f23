# These files know no database, and unit tests link them.
set(relmq_reconcile_plain
    admin/reconcile/lists/findings.c
    admin/reconcile/lists/order.c
    admin/reconcile/lists/row.c
    admin/reconcile/lists/sorter.c
    admin/reconcile/lists/tape.c
    admin/reconcile/values/form.c
    admin/reconcile/values/line.c
    admin/reconcile/values/precision.c
    admin/reconcile/values/zone.c)
list(TRANSFORM relmq_reconcile_plain PREPEND ${PROJECT_SOURCE_DIR}/)
list(APPEND relmq_admin_sources ${relmq_reconcile_plain}
    admin/reconcile/command.c
    admin/reconcile/history.c
    admin/reconcile/print.c
    admin/reconcile/run.c
    admin/reconcile/looks/compare.c
    admin/reconcile/looks/course.c
    admin/reconcile/looks/look.c
    admin/reconcile/looks/pulse.c
    admin/reconcile/sides/clock.c
    admin/reconcile/sides/output.c
    admin/reconcile/sides/select.c
    admin/reconcile/sides/sink.c
    admin/reconcile/sides/warnings.c)
include(admin/reconcile/repair/sources.cmake)
