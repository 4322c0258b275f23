relmq_integration_test(connections)
relmq_integration_test(tls)
relmq_integration_test(tls_through)
relmq_integration_test(migrate env/testdb)
relmq_integration_test(default_ids env/testdb)
relmq_integration_test(indexes)
if(NOT RELMQ_SANITIZE AND EXISTS /usr/sbin/mariadbd) # Oracle's MySQL has no Galera
  foreach(name galera replica)
    add_test(NAME integration.${name} COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_LIST_DIR}/test_${name}.py)
    set_tests_properties(integration.${name} PROPERTIES LABELS integration TIMEOUT 600
        ENVIRONMENT "PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support;RELMQ_PROGRAM=$<TARGET_FILE:relmq>")
  endforeach()
endif()
if(NOT RELMQ_SANITIZE) # the release's binaries cannot load a library that was built with a sanitizer
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/released ${PROJECT_BINARY_DIR}/tests/released)
endif()
relmq_integration_test(outbox_limits outbox/testwriter env/testdb)
relmq_integration_test(outbox_writer outbox/testwriter env/testdb)
relmq_integration_test(trip env/testdb)
