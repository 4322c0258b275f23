foreach(name partitions partitions_handlers partitions_faults partitions_losses)
  relmq_integration_test(${name} consumer/testapp fakes/fakeweb)
  target_sources(test_${name} PRIVATE ${CMAKE_CURRENT_LIST_DIR}/rig.c)
endforeach()

relmq_python_test(integration.partitions_sagas tests.integration.saga.coordinator.test_partitions
    SERVERS TIMEOUT 900)
relmq_python_test(integration.partitions_limits test_limits SERVERS TIMEOUT 900)
