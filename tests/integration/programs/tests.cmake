relmq_integration_test(programs_options)
relmq_integration_test(daemons)
relmq_integration_test(programs)
add_test(NAME integration.readme
    COMMAND ${support}/with-stack.sh ${stack} ${CMAKE_CURRENT_LIST_DIR}/readme.sh ${PROJECT_BINARY_DIR})
set_tests_properties(integration.readme PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900)
include(${CMAKE_CURRENT_LIST_DIR}/service/tests.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/stalls/tests.cmake)
relmq_python_test(integration.first_message test_first_message SERVERS)
relmq_python_test(integration.defaults test_defaults SERVERS)
relmq_python_test(integration.attempts test_attempts SERVERS TIMEOUT 1200)
relmq_python_test(integration.process_one test_process_one SERVERS)
relmq_python_test(integration.databases test_databases SERVERS)
relmq_python_test(integration.variables test_variables test_json_log SERVERS)
find_program(RELMQ_MICROMAMBA micromamba)
if(RELMQ_MICROMAMBA) # it gets the MySQL that has Group Replication
  relmq_python_test(integration.group test_group SERVERS TIMEOUT 900)
endif()
