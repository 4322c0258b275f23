# Integration tests use real servers. Tests restart brokers and databases, so each running program has its own stack
# (support/with-stack.sh). The last entry stops the stacks.
set(stack ${PROJECT_BINARY_DIR}/stack)
set(support ${PROJECT_SOURCE_DIR}/tests/support)

add_compile_options(${relmq_unoptimized})

add_library(relmq_testenv OBJECT ${support}/env/testenv.c ${support}/env/testproc.c
    ${support}/outbox/testoutbox.c ${support}/fakes/testgate.c ${support}/consumer/testhold.c
    ${support}/consumer/testconsumer.c ${support}/handlers/testexec.c
    ${support}/fakes/fakebroker.c ${support}/fakes/fakesay.c ${support}/env/testchance.c)
target_include_directories(relmq_testenv PRIVATE
    ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/common ${PROJECT_SOURCE_DIR}
    ${PROJECT_SOURCE_DIR}/tests)
target_compile_definitions(relmq_testenv PRIVATE ${relmq_test_definitions})
target_link_libraries(relmq_testenv PRIVATE relmq_flags ${relmq_links} relmq_criterion)

add_test(NAME stack.down COMMAND ${support}/with-stack.sh ${stack})
set_tests_properties(stack.down PROPERTIES FIXTURES_CLEANUP stack TIMEOUT 120)
if(RELMQ_SANITIZE)
  add_test(NAME programs.reports COMMAND ${support}/reports.sh ${PROJECT_BINARY_DIR}/tests/scratch)
  set_tests_properties(programs.reports PROPERTIES FIXTURES_CLEANUP stack TIMEOUT 60)
endif()

# Further arguments name the files of tests/support that the test needs.
function(relmq_integration_test name)
  list(TRANSFORM ARGN REPLACE "(.+)" "${support}/\\1.c")
  relmq_test_program(test_${name} ${CMAKE_CURRENT_LIST_DIR}/test_${name}.c ${ARGN} $<TARGET_OBJECTS:relmq_testenv>)
  add_dependencies(test_${name} relmq_test_tools)
  add_test(NAME integration.${name}
      COMMAND ${support}/with-stack.sh ${stack} $<TARGET_FILE:test_${name}> -j1)
  set_tests_properties(integration.${name} PROPERTIES
      LABELS integration FIXTURES_REQUIRED stack TIMEOUT 900
      FAIL_REGULAR_EXPRESSION "${relmq_failing_output}")
endfunction()

foreach(part admin common consumer consumer/failure consumer/partitions consumer/transaction dlx examples
    handlers policies programs publisher publisher/store publisher/wire saga telemetry)
  include(${part}/tests.cmake)
endforeach()

relmq_python_test(integration.rig test_rig SERVERS)
relmq_python_test(integration.stack_ports test_stack SERVERS LABELS slow)

relmq_label(needs:browser integration.page integration.page_actions integration.page_services)
relmq_label(needs:examples integration.example_saga integration.example_shipping)
relmq_label(needs:galera integration.galera integration.replica)
relmq_label(needs:prometheus integration.serve_http integration.serve_metrics integration.serve_rules
    integration.alert_services)
relmq_label(slow integration.page integration.galera integration.example_saga integration.example_shipping)
relmq_label(slow integration.page_actions integration.page_services integration.serve_services_faults)
relmq_label(slow integration.replica integration.doorbell_logs) # each starts two servers of its own
relmq_label(slow integration.process_one) # not slow, but a container seldom allows its namespaces

# The longest programs start first, so that no long program runs by itself at the end.
foreach(name consumer_outage publisher_outage consumer_neighbours publisher_slow to_quorum repair consumer_hold
    publisher_table publisher_purge tls_through reconcile publisher_relays saga_coordinator publisher_fake
    publisher_breaker exec_handler publisher_order publisher_blocked consumer_random consumer_life exec_crash)
  if(TEST integration.${name})
    set_tests_properties(integration.${name} PROPERTIES COST 100)
  endif()
endforeach()
