relmq_integration_test(consumer)
relmq_integration_test(consumer_api consumer/testapp)
relmq_integration_test(consumer_crash)
relmq_integration_test(consumer_handlers consumer/testapp)
relmq_integration_test(consumer_life)
relmq_integration_test(consumer_neighbours)
relmq_integration_test(consumer_numbers consumer/testapp)
relmq_integration_test(consumer_random)
relmq_integration_test(consumer_outage)
relmq_integration_test(consumer_reports consumer/testapp)
relmq_integration_test(setup consumer/testapp)
relmq_integration_test(batches)
relmq_integration_test(lists)
set(only_mysql_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/admin/serve)
add_test(NAME integration.only_mysql
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_only_mysql)
add_test(NAME integration.pace
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v -k .test_pace_ test_pace)
set_tests_properties(integration.only_mysql integration.pace PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${only_mysql_environment}")
