relmq_python_test(integration.admin_init test_init SERVERS TIMEOUT 900)
