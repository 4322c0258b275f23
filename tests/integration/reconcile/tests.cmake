add_test(NAME integration.reconcile COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v
    test_findings test_failures test_looks test_runs test_servers test_time)
set_tests_properties(integration.reconcile PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600 WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}
    ENVIRONMENT "RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR};RELMQ_TEST_SLOWER=${relmq_slower}")

foreach(folder repair results)
  include(${CMAKE_CURRENT_LIST_DIR}/${folder}/tests.cmake)
endforeach()
