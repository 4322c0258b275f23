relmq_python_test(integration.init_tls test_tls SERVERS)
relmq_python_test(integration.admin_init test_init SERVERS TIMEOUT 900)
relmq_python_test(integration.first_errors test_first_errors SERVERS)
relmq_label(needs:nginx integration.first_errors)
