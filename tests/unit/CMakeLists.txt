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

relmq_test_support(fakebroker fakes/fakebroker fakes/fakesay)

foreach(part base checks consumer db dlx handlers json manual mq policies program publisher records rules
    schema settings spans)
  include(${part}/tests.cmake)
endforeach()
relmq_label(needs:manual unit.manual_completion unit.manual_pages)
relmq_label(needs:schema unit.json_schema)
relmq_label(gate unit.manual_completion unit.json_schema) # they need further packages
relmq_label(slow unit.manual_pages unit.policy_versions) # each starts programs for half a minute
relmq_label(slow unit.progress) # measures time
