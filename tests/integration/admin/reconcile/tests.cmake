add_test(NAME integration.reconcile COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v
    test_findings test_failures test_looks test_runs test_servers test_time)
set_tests_properties(integration.reconcile PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600 WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}
    ENVIRONMENT "RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR};RELMQ_TEST_SLOWER=${relmq_slower}")

add_test(NAME integration.check_results
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_check_results)
set(results_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/admin/serve)
set_tests_properties(integration.check_results PROPERTIES LABELS integration TIMEOUT 600 FIXTURES_REQUIRED stack
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${results_environment}")

include(${CMAKE_CURRENT_LIST_DIR}/repair/tests.cmake)
