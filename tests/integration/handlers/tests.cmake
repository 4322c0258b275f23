relmq_integration_test(foreign_messages)
relmq_integration_test(http_handler fakes/fakeweb)
relmq_integration_test(plugin_handler env/testdb)
relmq_integration_test(sql_batches handlers/testsql env/testdb)
relmq_integration_test(sql_changes handlers/testsql env/testdb)
relmq_integration_test(sql_consumer)
relmq_integration_test(sql_handler handlers/testsql env/testdb)
relmq_integration_test(sql_trips handlers/testsql env/testdb)
relmq_integration_test(sql_values handlers/testsql env/testdb)
set_target_properties(test_plugin_handler PROPERTIES ENABLE_EXPORTS ON)
target_compile_definitions(test_plugin_handler PRIVATE
    TEST_PLUGIN="$<TARGET_FILE:test_plugin>" COUNT_PLUGIN="$<TARGET_FILE:test_count_plugin>")
add_dependencies(test_plugin_handler test_plugin test_count_plugin)
relmq_integration_test(exec_crash)
relmq_integration_test(exec_handler)
relmq_integration_test(failed_batch consumer/testapp)

set(services_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/saga/coordinator)
add_test(NAME integration.services
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_services)
set_tests_properties(integration.services PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900 WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}
    ENVIRONMENT "${services_environment}")

include(${CMAKE_CURRENT_LIST_DIR}/calls/tests.cmake)
relmq_calls_test(calls_kindness integration test_kindness test_http2)
