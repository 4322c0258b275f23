relmq_python_test(integration.serve_http test_http)
relmq_python_test(integration.serve_guards test_guards.Guards)
relmq_python_test(integration.serve_metrics test_metrics test_guards.OnTheStack SERVERS)
relmq_python_test(integration.serve_scaling test_scaling SERVERS)
find_program(RELMQ_MICROMAMBA micromamba)
if(RELMQ_MICROMAMBA) # it gets Helm
  relmq_python_test(integration.serve_scaling_chart test_scaling_chart LABELS needs:chart)
endif()
relmq_python_test(integration.serve_services test_services.TwoServices test_services.Secret SERVERS)
relmq_python_test(integration.serve_services_faults test_services.Faults test_services.BadAnswers SERVERS)
add_test(NAME integration.serve_rules COMMAND promtool test rules rules.test.yml)
set_tests_properties(integration.serve_rules PROPERTIES
    LABELS integration TIMEOUT 600 WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR})
