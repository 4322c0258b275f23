set(names completion tables_page)
if(relmq_slower EQUAL 1) # hundreds of starts
  list(APPEND names pages)
endif()
foreach(name IN LISTS names)
  relmq_python_test(unit.manual_${name} test_${name})
endforeach()

# The target rights-page writes the tables of docs/reference/RIGHTS.md; the test fails when they are out of date.
relmq_test_program(print_rights_page ${CMAKE_CURRENT_LIST_DIR}/rights_page.c)
set(rights_page ${PROJECT_SOURCE_DIR}/docs/reference/RIGHTS.md)
add_custom_target(rights-page
    COMMAND print_rights_page ${rights_page} > RIGHTS.md
    COMMAND ${CMAKE_COMMAND} -E copy RIGHTS.md ${rights_page} VERBATIM)
add_test(NAME unit.rights_page COMMAND bash -o pipefail -c
    [["$0" "$1" | diff -u "$1" - || ! echo "run: cmake --build build/dev --target rights-page"]]
    $<TARGET_FILE:print_rights_page> ${rights_page})
set_tests_properties(unit.rights_page PROPERTIES LABELS unit TIMEOUT ${timeout})
