# `concurrency`, seen from outside.
relmq_python_test(integration.calls test_calls.Http test_trouble
    test_calls.Exec.test_as_many_calls_as_concurrency_on_few_sessions
    test_calls.Exec.test_a_hanging_call_delays_only_its_key test_calls.Exec.test_kills_repeat_only_the_open_calls
    SERVERS TIMEOUT 900)
relmq_python_test(integration.calls_kindness test_kindness test_http2 SERVERS TIMEOUT 900)
relmq_python_test(integration.outages test_outages SERVERS TIMEOUT 900)
relmq_python_test(integration.waiting test_waiting.WithBroker SERVERS TIMEOUT 900)
relmq_python_test(integration.waiting_no_broker test_waiting.WithoutBroker SERVERS TIMEOUT 900)
relmq_python_test(integration.waiting_combined test_waiting_combined.WithBroker test_waiting_combined.WithoutBroker
    SERVERS TIMEOUT 900)
relmq_python_test(integration.deploys test_deploys SERVERS TIMEOUT 900)
relmq_python_test(integration.disorder test_disorder SERVERS TIMEOUT 900)
relmq_python_test(integration.pause test_pause.Pause SERVERS TIMEOUT 900)
relmq_python_test(integration.rate test_rate.Rate SERVERS TIMEOUT 900)
relmq_python_test(integration.pause_slow test_pause.Slow test_rate.Figures SERVERS TIMEOUT 900)
relmq_python_test(integration.calls_exec test_calls.Exec SERVERS TIMEOUT 900)
if(NOT RELMQ_SANITIZE) # a sanitizer's own memory would count
  relmq_python_test(integration.calls_large test_large SERVERS TIMEOUT 900)
  set_tests_properties(integration.calls_large PROPERTIES RUN_SERIAL TRUE) # Python must read 200 MB within one deadline
endif()
