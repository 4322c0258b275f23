relmq_python_test(integration.init_tls test_tls SERVERS)
relmq_python_test(integration.admin_init test_init SERVERS TIMEOUT 900)
