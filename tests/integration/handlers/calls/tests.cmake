# `concurrency`, seen from outside. The rig is that of the sagas.
set(calls_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/saga/coordinator)
function(relmq_calls_test name labels)
  add_test(NAME integration.${name}
      COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v ${ARGN})
  set_tests_properties(integration.${name} PROPERTIES LABELS "${labels}" FIXTURES_REQUIRED stack TIMEOUT 900
      WORKING_DIRECTORY ${CMAKE_CURRENT_FUNCTION_LIST_DIR} ENVIRONMENT "${calls_environment}")
endfunction()

relmq_calls_test(calls integration test_calls.Http test_trouble
    test_calls.Exec.test_as_many_calls_as_concurrency_on_few_sessions
    test_calls.Exec.test_a_hanging_call_delays_only_its_key test_calls.Exec.test_kills_repeat_only_the_open_calls)
relmq_calls_test(outages integration test_outages)
relmq_calls_test(deploys integration test_deploys)
relmq_calls_test(pause integration test_pause.Pause)
relmq_calls_test(rate integration test_rate.Rate)
relmq_calls_test(pause_slow "integration;slow" test_pause.Slow test_rate.Figures)
relmq_calls_test(calls_exec "integration;slow" test_calls.Exec)
if(NOT RELMQ_SANITIZE) # a sanitizer's own memory would count
  relmq_calls_test(calls_large "integration;slow" test_large)
  set_tests_properties(integration.calls_large PROPERTIES RUN_SERIAL TRUE) # Python must read 200 MB within one deadline
endif()
