set(repair_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/saga/coordinator)
add_test(NAME integration.repair
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_writing test_effects test_claims)
set_tests_properties(integration.repair PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900 WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}
    ENVIRONMENT "${repair_environment}")
