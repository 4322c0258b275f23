relmq_integration_test(programs_options)
relmq_integration_test(daemons)
relmq_integration_test(programs)
add_test(NAME integration.readme
    COMMAND ${support}/with-stack.sh ${stack} ${CMAKE_CURRENT_LIST_DIR}/readme.sh ${PROJECT_BINARY_DIR})
set_tests_properties(integration.readme PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900)
include(${CMAKE_CURRENT_LIST_DIR}/service/tests.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/stalls/tests.cmake)
add_test(NAME integration.process_one
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_process_one)
set(process_one_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/saga/coordinator)
set_tests_properties(integration.process_one PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${process_one_environment}")
add_test(NAME integration.databases
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_databases)
set_tests_properties(integration.databases PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${process_one_environment}")
add_test(NAME integration.variables
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_variables test_json_log)
set_tests_properties(integration.variables PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${process_one_environment}")
find_program(RELMQ_MICROMAMBA micromamba)
if(RELMQ_MICROMAMBA) # it gets the MySQL that has Group Replication
  add_test(NAME integration.group
      COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_group)
  set_tests_properties(integration.group PROPERTIES LABELS "integration;slow" FIXTURES_REQUIRED stack TIMEOUT 900
      WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${process_one_environment}")
endif()
