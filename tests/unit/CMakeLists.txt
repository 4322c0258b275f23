# Unit tests: no server, and no port but that of a scripted peer in the same process.
# One program a file.
add_compile_options(${relmq_unoptimized})
math(EXPR timeout "60 * ${relmq_slower}")
function(relmq_unit_test name)
  relmq_test_program(test_${name} ${CMAKE_CURRENT_LIST_DIR}/test_${name}.c ${ARGN})
  add_test(NAME unit.${name} COMMAND ${relmq_under} $<TARGET_FILE:test_${name}>)
  set_tests_properties(unit.${name} PROPERTIES LABELS unit TIMEOUT ${timeout}
      FAIL_REGULAR_EXPRESSION "${relmq_failing_output}")
endfunction()

set(fakebroker ${PROJECT_SOURCE_DIR}/tests/support/fakes/fakebroker.c
    ${PROJECT_SOURCE_DIR}/tests/support/fakes/fakesay.c)

foreach(part base consumer db dlx handlers json manual mq
    policies problems program publisher reconcile records settings spans)
  include(${part}/tests.cmake)
endforeach()
relmq_label(needs:manual unit.manual_completion unit.manual_pages)
relmq_label(needs:schema unit.json_schema)
relmq_label(slow unit.policy_versions) # starts jq for half a minute
