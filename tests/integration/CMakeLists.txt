# Integration tests use real servers, which support/with-stack.sh provides. The last entry stops them.
set(stack ${PROJECT_BINARY_DIR}/stack)
set(support ${PROJECT_SOURCE_DIR}/tests/support)

add_compile_options(${relmq_unoptimized})

relmq_test_support(relmq_testenv env/testenv env/testproc env/testchance outbox/testoutbox consumer/testhold
    consumer/testconsumer handlers/testexec fakes/testgate fakes/fakebroker fakes/fakesay)
set(relmq_testenv ${relmq_testenv} PARENT_SCOPE)

add_test(NAME stack.down COMMAND ${support}/with-stack.sh ${stack})
set_tests_properties(stack.down PROPERTIES FIXTURES_CLEANUP stack TIMEOUT 120)
if(RELMQ_SANITIZE)
  add_test(NAME programs.reports COMMAND ${support}/reports.sh ${PROJECT_BINARY_DIR}/tests/scratch)
  set_tests_properties(programs.reports PROPERTIES FIXTURES_CLEANUP stack TIMEOUT 60)
endif()

# Further arguments name the files of tests/support that the test needs.
function(relmq_integration_test name)
  relmq_test_support(objects ${ARGN})
  relmq_test_program(test_${name} ${CMAKE_CURRENT_LIST_DIR}/test_${name}.c ${objects} ${relmq_testenv})
  add_dependencies(test_${name} relmq_test_tools)
  add_test(NAME integration.${name}
      COMMAND ${support}/with-stack.sh ${stack} $<TARGET_FILE:test_${name}> -j1)
  set_tests_properties(integration.${name} PROPERTIES
      LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900
      FAIL_REGULAR_EXPRESSION "${relmq_failing_output}")
endfunction()

foreach(part admin common consumer consumer/beside_application consumer/dead_letters consumer/failure
    consumer/once_per
    consumer/partitions consumer/transaction credentials dlx examples
    handlers policies programs publisher publisher/store publisher/wire saga telemetry)
  include(${part}/tests.cmake)
endforeach()

relmq_python_test(integration.rig test_rig SERVERS)
relmq_python_test(integration.stack_ports test_stack.Ports SERVERS)
relmq_python_test(integration.stack_dead_letters test_stack.DeadLetters SERVERS)

relmq_label(needs:browser integration.page integration.page_actions integration.page_services)
relmq_label(needs:examples integration.example_saga integration.example_shipping)
relmq_label(needs:galera integration.galera integration.replica)
relmq_label(needs:prometheus integration.serve_http integration.serve_metrics integration.serve_rules
    integration.alert_services)

# The longest programs start first, so that no long program runs by itself at the end.
foreach(name consumer_outage publisher_outage consumer_neighbours publisher_slow to_quorum repair consumer_hold
    publisher_table publisher_purge tls_through reconcile publisher_relays saga_coordinator publisher_fake
    publisher_breaker exec_handler publisher_order publisher_blocked consumer_random consumer_life exec_crash)
  if(TEST integration.${name})
    set_tests_properties(integration.${name} PROPERTIES COST 100)
  endif()
endforeach()
