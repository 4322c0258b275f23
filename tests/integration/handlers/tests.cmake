relmq_integration_test(foreign_messages)
relmq_integration_test(http_handler fakes/fakeweb)
relmq_integration_test(plugin_handler env/testdb)
relmq_integration_test(sql_batches handlers/testsql env/testdb)
relmq_integration_test(sql_changes handlers/testsql env/testdb)
relmq_integration_test(sql_consumer)
relmq_integration_test(sql_handler handlers/testsql env/testdb)
relmq_integration_test(sql_inserts handlers/testsql env/testdb)
relmq_integration_test(sql_trips handlers/testsql env/testdb)
relmq_integration_test(sql_values handlers/testsql env/testdb)
set_target_properties(test_plugin_handler PROPERTIES ENABLE_EXPORTS ON)
target_sources(test_plugin_handler PRIVATE $<TARGET_OBJECTS:relmq_objects>) # all that a plugin may call
target_compile_definitions(test_plugin_handler PRIVATE
    TEST_PLUGIN="$<TARGET_FILE:test_plugin>" COUNT_PLUGIN="$<TARGET_FILE:test_count_plugin>")
add_dependencies(test_plugin_handler test_plugin test_count_plugin)
relmq_integration_test(exec_crash)
relmq_integration_test(exec_handler)
relmq_integration_test(failed_batch consumer/testapp)

relmq_python_test(integration.destinations test_destinations SERVERS)
relmq_python_test(integration.services test_services SERVERS TIMEOUT 900)
relmq_python_test(integration.sql_arrays test_sql_arrays SERVERS)

include(${CMAKE_CURRENT_LIST_DIR}/calls/tests.cmake)
