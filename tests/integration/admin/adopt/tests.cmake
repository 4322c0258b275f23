relmq_python_test(integration.adopt test_mapping test_triggers SERVERS TIMEOUT 900)
relmq_python_test(integration.adopt_reading test_reading test_health SERVERS TIMEOUT 900)
relmq_python_test(integration.adopt_reused_ids test_reused_ids SERVERS TIMEOUT 900)
relmq_python_test(integration.adopt_frameworks test_frameworks test_expressions SERVERS TIMEOUT 900)
relmq_python_test(integration.adopt_receivers test_receivers SERVERS TIMEOUT 900)
relmq_python_test(integration.adopt_tools test_tools SERVERS TIMEOUT 900 LABELS needs:percona needs:dump)
relmq_python_test(integration.adopt_steps test_steps test_designs SERVERS TIMEOUT 900)
if(NOT RELMQ_SANITIZE) # with many unsent rows in each design
  relmq_python_test(integration.adopt_full test_designs SERVERS TIMEOUT 900
      ENVIRONMENT RELMQ_TEST_ROWS=100000)
endif()
