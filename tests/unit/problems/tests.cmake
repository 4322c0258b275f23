# The rules belong to the program relmq, not to the library.
set(rule_sources ${relmq_admin_sources})
list(FILTER rule_sources INCLUDE REGEX "^admin/problems/rule")
list(APPEND rule_sources admin/problems/actions.c admin/problems/adoptions.c admin/problems/audit.c
    admin/problems/bottleneck.c admin/problems/due.c admin/problems/failing.c admin/problems/versions.c
    admin/audit/watermark.c
    admin/problems/findings.c admin/problems/inspect_checks.c admin/problems/no_route.c admin/problems/progress.c
    admin/problems/snapshot.c admin/problems/undelivered.c admin/pause/pause.c admin/lookup/sagas.c admin/shell.c
    admin/verify/broker.c admin/verify/flaw.c)
list(TRANSFORM rule_sources PREPEND ${PROJECT_SOURCE_DIR}/)
set(rule_cases audit.c cases.c healthy.c test_commands.c
    rules_broker.c rules_consumers.c rules_order.c rules_outbox.c rules_partitions.c
    rules_pause.c rules_progress.c rules_queues.c rules_records.c rules_servers.c rules_setup.c rules_unknown.c)
list(TRANSFORM rule_cases PREPEND ${CMAKE_CURRENT_LIST_DIR}/)
relmq_unit_test(problem_rules ${rule_cases} ${rule_sources})
add_dependencies(test_problem_rules ${relmq_admin_target} relmq-consumer relmq-publisher) # for test_commands.c
