# With CI=true, ./dev test notes each program that the tests start, and fails if a bare Debian would lack one.
add_library(note_start MODULE note_start.c)
target_compile_definitions(note_start PRIVATE _GNU_SOURCE)
target_link_libraries(note_start PRIVATE relmq_flags)
set_target_properties(note_start PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
add_dependencies(relmq_test_tools note_start)

if(EXISTS /usr/bin/dpkg-query)
  relmq_python_test(lint.started test_check TIMEOUT 120 LABELS gate)
endif()
