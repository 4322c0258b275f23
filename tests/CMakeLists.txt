# Unit tests need nothing; integration tests run against the servers of a private stack.
if(RELMQ_SANITIZE OR RELMQ_VALGRIND)
  # support/plain replaces Criterion here. Criterion does not start under the thread sanitizer, passes a test that
  # leaks, and needs a second for each test under valgrind.
  add_library(relmq_criterion INTERFACE)
  target_include_directories(relmq_criterion SYSTEM INTERFACE ${PROJECT_SOURCE_DIR}/tests/support/plain)
  set(CMAKE_C_EXTENSIONS ON)
  set(relmq_slower 4)
else()
  pkg_check_modules(CRITERION REQUIRED IMPORTED_TARGET criterion)
  add_library(relmq_criterion ALIAS PkgConfig::CRITERION)
  set(relmq_slower 1)
endif()
if(RELMQ_COVERAGE)
  set(relmq_slower 4) # the programs are not optimized, and count each branch
endif()
set(relmq_test_definitions _GNU_SOURCE RELMQ_TEST_SLOWER=${relmq_slower}
    RELMQ_SOURCE_DIR="${PROJECT_SOURCE_DIR}" RELMQ_BINARY_DIR="${PROJECT_BINARY_DIR}")

# Output that fails a Criterion program, though Criterion calls it a success: no test was found, as without /proc; an
# assertion failed in a .fini; a program that the test had started crashed.
set(relmq_failing_output "Tested: 0 " ": Assertion [Ff]ailed" "CRASH!")

# The optimizer would double the build of the tests. Without it, gcc misjudges the lengths of texts.
set(relmq_unoptimized -O0 $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>)

# Each test program links much of the library, and gold does that in a third of the time.
include(CheckLinkerFlag)
check_linker_flag(C -fuse-ld=gold relmq_has_gold)

function(relmq_compile_as_test target)
  target_include_directories(${target} PRIVATE
      ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/common ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests)
  target_compile_definitions(${target} PRIVATE ${relmq_test_definitions})
  target_link_libraries(${target} PRIVATE relmq_flags ${relmq_links} relmq_criterion)
endfunction()

# Sets `out` to the objects of these files of support/, such as env/testdb. Each is compiled once for all programs.
function(relmq_test_support out)
  set(objects "")
  foreach(file IN LISTS ARGN)
    string(REGEX REPLACE ".*/" support_ target ${file})
    if(NOT TARGET ${target})
      add_library(${target} OBJECT ${PROJECT_SOURCE_DIR}/tests/support/${file}.c)
      relmq_compile_as_test(${target})
    endif()
    list(APPEND objects $<TARGET_OBJECTS:${target}>)
  endforeach()
  set(${out} ${objects} PARENT_SCOPE)
endfunction()

# A Criterion program. It links the static library, so that tests can call hidden functions. With the library's objects
# listed for each program, CMake would take four times as long.
function(relmq_test_program name)
  add_executable(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE relmq_static)
  relmq_compile_as_test(${name})
  target_compile_options(${name} PRIVATE ${relmq_coverage}) # some tests compile files of the programs
  target_link_options(${name} PRIVATE $<$<BOOL:${relmq_has_gold}>:-fuse-ld=gold>)
endfunction()

# Labels those of the named tests that this build has. ./dev reads "needs:GROUP" and the names of the tiers.
function(relmq_label label)
  foreach(name IN LISTS ARGN)
    if(TEST ${name})
      set_property(TEST ${name} APPEND PROPERTY LABELS ${label})
    endif()
  endforeach()
endfunction()

include(rig/python_test.cmake)

if(RELMQ_VALGRIND)
  set(relmq_under valgrind --quiet --leak-check=full --show-leak-kinds=definite
      --errors-for-leak-kinds=definite --error-exitcode=1)
endif()

add_subdirectory(unit)
# What a host builds for RELMQ_TESTS: see cmake/RelmqHostTests.cmake.
get_directory_property(unit_targets DIRECTORY unit BUILDSYSTEM_TARGETS)
list(FILTER unit_targets INCLUDE REGEX "^(test|print)_")
add_custom_target(relmq_unit_tests)
add_dependencies(relmq_unit_tests ${unit_targets} ${relmq_programs})

# Without Criterion, which aborts a program that one of its cases has started.
add_executable(relmq-test-declare support/declare.c)
target_link_libraries(relmq-test-declare PRIVATE relmq_static relmq_flags)
set_target_properties(relmq-test-declare PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})

# What any test may start or load. ./dev test builds this, and the programs of the tests that it runs.
add_custom_target(relmq_test_tools)
add_dependencies(relmq_test_tools relmq_product relmq-test-declare test_plugin sql_plugin print_configuration_page
    print_rights_page)

add_subdirectory(fuzz)
if(NOT RELMQ_VALGRIND) # valgrind is too slow for these
  add_subdirectory(integration)
  add_subdirectory(install)
  add_subdirectory(library)
  relmq_python_test(integration.orm_names tests.migrators.test_names SERVERS)
endif()
if(relmq_slower EQUAL 1) # these run no compiled code of relmq
  add_subdirectory(model)
  add_subdirectory(lint)
  add_subdirectory(started)
  add_subdirectory(runner)
  relmq_python_test(lint.coverage_report tests.coverage.test_report TIMEOUT 60 LABELS gate)
  relmq_python_test(unit.mutation tests.mutation.test_mutation TIMEOUT 120 LABELS gate)
endif()
