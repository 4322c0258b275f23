relmq_integration_test(problem_probes)
target_sources(test_problem_probes PRIVATE ${relmq_http_client}
    ${PROJECT_SOURCE_DIR}/admin/problems/locks.c ${PROJECT_SOURCE_DIR}/admin/problems/policies.c)
target_link_libraries(test_problem_probes PRIVATE PkgConfig::relmq_curl)
relmq_integration_test(relay_problems env/testscript)
