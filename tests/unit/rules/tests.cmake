# The rules belong to the program relmq, not to the library.
set(rule_sources ${relmq_admin_sources})
list(FILTER rule_sources INCLUDE REGEX "^admin/health/rules/")
list(APPEND rule_sources admin/broker/verify/broker.c admin/broker/verify/flaw.c admin/health/inspect/checks.c
    admin/health/inspect/due.c admin/health/inspect/no_route.c admin/health/inspect/snapshot.c
    admin/health/inspect/standstill.c admin/lookup/sagas.c admin/messages/pause/pause.c admin/shell.c
    admin/audit/rounds/watermark.c)
list(TRANSFORM rule_sources PREPEND ${PROJECT_SOURCE_DIR}/)
set(rule_cases audit.c broker.c cases.c consumers.c healthy.c order.c outbox.c partitions.c pause.c progress.c queues.c
    records.c servers.c setup.c test_commands.c test_users_text.c unknown.c)
list(TRANSFORM rule_cases PREPEND ${CMAKE_CURRENT_LIST_DIR}/)
relmq_unit_test(problem_rules ${rule_cases} ${rule_sources})
add_dependencies(test_problem_rules ${relmq_admin_target} relmq-consumer relmq-publisher) # for test_commands.c
