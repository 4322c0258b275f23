if(relmq_slower EQUAL 1) # scripts: nothing there for a sanitizer
  foreach(name policy_files policy_versions)
    add_test(NAME unit.${name} COMMAND ${CMAKE_CURRENT_LIST_DIR}/${name}.sh ${PROJECT_BINARY_DIR})
    set_tests_properties(unit.${name} PROPERTIES LABELS unit TIMEOUT 600)
  endforeach()
endif()
