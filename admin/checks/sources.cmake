# These files know no database, and unit tests link them.
set(relmq_checks_plain
    admin/checks/findings.c
    admin/checks/row.c
    admin/checks/sorter.c
    admin/checks/spill_file.c
    admin/checks/form.c
    admin/checks/line.c
    admin/checks/zone.c)
list(TRANSFORM relmq_checks_plain PREPEND ${PROJECT_SOURCE_DIR}/)
list(APPEND relmq_admin_sources ${relmq_checks_plain}
    admin/checks/command.c
    admin/checks/history.c
    admin/checks/print.c
    admin/checks/compare.c
    admin/checks/look.c
    admin/checks/side_command.c
    admin/checks/select.c
    admin/checks/sink.c)
include(admin/checks/repair/sources.cmake)
