# The compiled parts of the fault run. fault.py starts them.
add_executable(fault-writer application/writer.c)
target_compile_definitions(fault-writer PRIVATE _GNU_SOURCE)
target_link_libraries(fault-writer PRIVATE relmq_flags relmq::relmq PkgConfig::relmq_mysql)
add_library(moved_clock MODULE ${PROJECT_SOURCE_DIR}/tests/support/fakes/moved_clock.c)
target_compile_definitions(moved_clock PRIVATE _GNU_SOURCE)
target_link_libraries(moved_clock PRIVATE ${CMAKE_DL_LIBS})
add_library(scene_plugin MODULE operations/plugin.c)
target_include_directories(scene_plugin PRIVATE ${PROJECT_SOURCE_DIR}/include ${relmq_mysql_INCLUDE_DIRS})
target_link_libraries(scene_plugin PRIVATE relmq_flags)
set_target_properties(moved_clock scene_plugin PROPERTIES PREFIX "")

# The result of a fault run depends on the proxy and the checker, so both are tested.
if(BUILD_TESTING AND NOT RELMQ_SANITIZE)
  set(stack ${PROJECT_BINARY_DIR}/stack)
  add_test(NAME unit.fault_links COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/rig/test_links.py)
  add_test(NAME unit.fault_books COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/saga/test_books.py)
  add_test(NAME unit.fault_calls COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_check_calls.py)
  add_test(NAME unit.fault_folder COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_folder.py)
  add_test(NAME unit.fault_status COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/test_check_status.py)
  add_test(NAME unit.fault_operations WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
      COMMAND /usr/bin/python3 -B -m operations.test_operations ${PROJECT_BINARY_DIR})
  add_test(NAME integration.fault_check
      COMMAND ${PROJECT_SOURCE_DIR}/tests/support/with-stack.sh ${stack}
          /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/test_check.py)
  set_tests_properties(unit.fault_links unit.fault_books unit.fault_calls unit.fault_folder unit.fault_status
      unit.fault_operations PROPERTIES LABELS unit TIMEOUT 60)
  set_tests_properties(integration.fault_check PROPERTIES
      LABELS integration FIXTURES_REQUIRED stack RESOURCE_LOCK stack TIMEOUT 120)
endif()
