foreach(name partitions partitions_handlers partitions_faults)
  relmq_integration_test(${name} consumer/testapp fakes/fakeweb)
  target_sources(test_${name} PRIVATE ${CMAKE_CURRENT_LIST_DIR}/rig.c)
endforeach()
relmq_label(slow integration.partitions_handlers integration.partitions_faults) # each resize takes over a second

add_test(NAME integration.partitions_sagas
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_partitions)
set_tests_properties(integration.partitions_sagas PROPERTIES LABELS "integration;slow" FIXTURES_REQUIRED stack
    TIMEOUT 900 WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/saga/coordinator
    ENVIRONMENT "RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR};RELMQ_TEST_SLOWER=${relmq_slower}")

add_test(NAME integration.partitions_limits
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_limits)
set(limits_rigs PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/saga/coordinator:${CMAKE_CURRENT_SOURCE_DIR}/admin/setup)
set_tests_properties(integration.partitions_limits PROPERTIES LABELS "integration;slow" FIXTURES_REQUIRED stack
    TIMEOUT 900 WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}
    ENVIRONMENT "${limits_rigs};RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR};RELMQ_TEST_SLOWER=${relmq_slower}")
