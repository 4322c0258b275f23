set(names completion tables_page)
if(relmq_slower EQUAL 1) # hundreds of starts
  list(APPEND names pages)
endif()
foreach(name IN LISTS names)
  relmq_python_test(unit.manual_${name} test_${name})
endforeach()
