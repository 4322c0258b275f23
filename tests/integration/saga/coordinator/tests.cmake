add_test(NAME integration.saga_coordinator
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v
            test_coordinator test_together test_way_out test_restored)
set_tests_properties(integration.saga_coordinator PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900 WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}
    ENVIRONMENT "RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR};RELMQ_TEST_SLOWER=${relmq_slower}")
