add_executable(test_act ${CMAKE_CURRENT_LIST_DIR}/act.c $<TARGET_OBJECTS:relmq_objects>
    "$<FILTER:$<TARGET_OBJECTS:relmq>,EXCLUDE,/admin/main[.]c>")
relmq_compile_as_product(test_act)
target_link_libraries(test_act PRIVATE PkgConfig::relmq_curl PkgConfig::relmq_microhttpd)
add_dependencies(test_act relmq)
add_dependencies(relmq_test_tools test_act)

set(actions_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/saga/coordinator:${PROJECT_SOURCE_DIR}/tests/integration/dlx)
foreach(name record rows parked limit no_broker)
  add_test(NAME integration.actions_${name}
      COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_${name})
  set_tests_properties(integration.actions_${name} PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600
      WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${actions_environment}")
endforeach()
relmq_label(slow integration.actions_parked)
