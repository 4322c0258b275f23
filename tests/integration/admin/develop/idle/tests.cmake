relmq_python_test(integration.until_idle test_until_idle SERVERS)
relmq_python_test(integration.twice test_twice SERVERS)
relmq_python_test(integration.emptied_tables test_emptied_tables SERVERS)
relmq_python_test(integration.testing_guide test_guide.WithPytest SERVERS LABELS needs:pytest)
if(NOT RELMQ_SANITIZE) # the test's call of the compiler uses no sanitizer
  list(JOIN relmq_mysql_CFLAGS " " client_cflags)
  relmq_python_test(integration.testing_guide_c test_guide.InC
      ENVIRONMENT RELMQ_CC=${CMAKE_C_COMPILER} "RELMQ_CLIENT_CFLAGS=${client_cflags}")
endif()
