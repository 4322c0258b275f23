relmq_integration_test(bottlenecks)
relmq_integration_test(connections_lacking)
relmq_integration_test(problems)
relmq_integration_test(quiet_faults)
relmq_integration_test(schema_differs)
add_test(NAME unit.troubleshooting_page COMMAND ${CMAKE_CURRENT_LIST_DIR}/headings.sh ${PROJECT_SOURCE_DIR})
set_tests_properties(unit.troubleshooting_page PROPERTIES LABELS unit)
relmq_integration_test(problem_probes)
target_sources(test_problem_probes PRIVATE ${relmq_http_client} ${PROJECT_SOURCE_DIR}/common/http/management.c
    ${PROJECT_SOURCE_DIR}/admin/health/inspect/locks.c ${PROJECT_SOURCE_DIR}/admin/health/inspect/policies.c
    ${PROJECT_SOURCE_DIR}/admin/broker/policy/in_force.c ${PROJECT_SOURCE_DIR}/admin/broker/policy/policy.c
    ${PROJECT_SOURCE_DIR}/admin/broker/policy/foreign.c ${PROJECT_SOURCE_DIR}/admin/broker/policy/nodes.c
    ${PROJECT_SOURCE_DIR}/admin/broker/verify/flaw.c ${PROJECT_SOURCE_DIR}/admin/broker/verify/queue.c
    ${PROJECT_SOURCE_DIR}/admin/broker/verify/partitions.c)
target_link_libraries(test_problem_probes PRIVATE PkgConfig::relmq_curl)
relmq_integration_test(relay_problems env/testscript)
relmq_python_test(integration.status_without_broker test_without_broker SERVERS)
relmq_python_test(integration.status_versions test_versions SERVERS)
relmq_python_test(integration.status_history test_history SERVERS TIMEOUT 900)
relmq_python_test(integration.unsafe_settings test_unsafe_settings SERVERS)
relmq_python_test(integration.advice test_advice SERVERS)
relmq_python_test(integration.lasting_unknown test_lasting_unknown SERVERS TIMEOUT 900)
relmq_python_test(integration.inspection_turns test_turns SERVERS)
relmq_python_test(integration.status_summary test_summary SERVERS)
