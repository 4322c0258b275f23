# Makes and installs the man pages of section 3, if the tools are there: see README.md.

function(relmq_check_python is_usable program)
  execute_process(COMMAND ${program} -c "import sys, xml.etree.ElementTree; sys.exit(sys.version_info < (3, 9))"
      RESULT_VARIABLE status OUTPUT_QUIET ERROR_QUIET)
  if(NOT status EQUAL 0)
    set(${is_usable} FALSE PARENT_SCOPE)
  endif()
endfunction()

# find_package() would define targets and cache entries that a host may want to choose itself.
find_program(relmq_doxygen doxygen NO_CACHE)
find_program(relmq_python python3 NO_CACHE VALIDATOR relmq_check_python)
if(NOT relmq_doxygen OR NOT relmq_python)
  message(STATUS "relmq: no man pages for the library; they need Doxygen, and Python 3.9 or later")
  return()
endif()

set(relmq_man3 ${PROJECT_BINARY_DIR}/man/man3)
file(GLOB relmq_reference_inputs ${PROJECT_SOURCE_DIR}/include/relmq/*.h ${PROJECT_SOURCE_DIR}/include/relmq/*.hpp)
foreach(name Doxyfile filter.sed headers.py man_pages.py markup.py)
  list(APPEND relmq_reference_inputs ${CMAKE_CURRENT_LIST_DIR}/${name})
endforeach()
add_custom_command(OUTPUT ${relmq_man3}/librelmq.3 # the page that is written last
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${relmq_man3}
    COMMAND ${relmq_python} -B ${CMAKE_CURRENT_LIST_DIR}/man_pages.py ${relmq_doxygen} ${PROJECT_VERSION} ${relmq_man3}
    DEPENDS ${relmq_reference_inputs} VERBATIM)
add_custom_target(relmq_api_pages ALL DEPENDS ${relmq_man3}/librelmq.3)
install(DIRECTORY ${relmq_man3} DESTINATION ${CMAKE_INSTALL_MANDIR} OPTIONAL)
