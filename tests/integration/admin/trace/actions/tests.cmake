add_executable(test_act ${CMAKE_CURRENT_LIST_DIR}/act.c $<TARGET_OBJECTS:relmq_objects>
    "$<FILTER:$<TARGET_OBJECTS:relmq>,EXCLUDE,/admin/main[.]c>")
relmq_compile_as_product(test_act)
target_link_libraries(test_act PRIVATE PkgConfig::relmq_curl PkgConfig::relmq_microhttpd)
add_dependencies(test_act relmq)
add_dependencies(relmq_test_tools test_act)

foreach(name record rows parked limit no_broker results)
  relmq_python_test(integration.actions_${name} test_${name} SERVERS)
endforeach()
