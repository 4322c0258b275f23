relmq_integration_test(publisher)
relmq_integration_test(publisher_api)
relmq_integration_test(publisher_random)
target_sources(test_publisher_random PRIVATE ${CMAKE_CURRENT_LIST_DIR}/random_model.c)
relmq_integration_test(publisher_crash)
relmq_integration_test(publisher_outage)
relmq_integration_test(publisher_values)
set(doorbell_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${CMAKE_CURRENT_LIST_DIR}/../admin/serve:${CMAKE_CURRENT_LIST_DIR}/../programs/stalls
    TEST_PLUGIN=$<TARGET_FILE:test_plugin>)
set(doorbell_entries doorbell doorbell_logs)
set(doorbell_classes OnTheStack OnOwnServers)
foreach(entry class IN ZIP_LISTS doorbell_entries doorbell_classes)
  add_test(NAME integration.${entry}
      COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_doorbell.${class})
  set_tests_properties(integration.${entry} PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900
      WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${doorbell_environment}")
endforeach()
