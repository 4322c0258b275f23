set(recover_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/admin/serve)
foreach(name brokers losses no_broker progress removing uncertain)
  add_test(NAME integration.admin_${name}
      COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_${name})
  set_tests_properties(integration.admin_${name} PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900
      WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${recover_environment}")
endforeach()
