# Each run has a name, its modules, and the unsent rows of each design.
set(adopt_runs "adopt,test_mapping test_triggers,0" "adopt_reading,test_reading test_frameworks,0"
    "adopt_tools,test_tools,0" "adopt_steps,test_steps test_designs,600")
if(NOT RELMQ_SANITIZE)
  list(APPEND adopt_runs "adopt_full,test_designs,100000")
endif()
foreach(run IN LISTS adopt_runs)
  string(REGEX REPLACE "[, ]" ";" modules "${run}")
  list(POP_FRONT modules name)
  list(POP_BACK modules rows)
  add_test(NAME integration.${name}
      COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v ${modules})
  set(adopt_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
      PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/admin/serve RELMQ_TEST_ROWS=${rows})
  set_tests_properties(integration.${name} PROPERTIES LABELS integration TIMEOUT 900 FIXTURES_REQUIRED stack
      WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${adopt_environment}")
endforeach()
relmq_label(slow integration.adopt_steps integration.adopt_full integration.adopt_tools)
relmq_label(needs:percona integration.adopt_tools)
