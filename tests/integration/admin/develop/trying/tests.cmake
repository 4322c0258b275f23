foreach(name recipes send tail try trying_with_broker)
  relmq_python_test(integration.admin_${name} test_${name} SERVERS TIMEOUT 900)
endforeach()
