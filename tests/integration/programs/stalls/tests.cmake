set(stall_tests test_stalls test_logins test_sessions)
if(EXISTS /usr/sbin/mariadbd) # test_failover starts servers of its own
  list(APPEND stall_tests test_failover)
endif()
set(stall_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/admin/serve:${support}
    TEST_PLUGIN=$<TARGET_FILE:test_plugin> ORDER_STEPS=$<TARGET_FILE:test_order_steps>
    MOVED_CLOCK_LIBRARY=$<TARGET_FILE:test_fastclock>)
foreach(test ${stall_tests})
  string(REPLACE test_ integration. entry ${test})
  add_test(NAME ${entry} COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v ${test})
  set_tests_properties(${entry} PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900
      WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${stall_environment}")
endforeach()
add_dependencies(relmq_test_tools test_order_steps test_fastclock)
