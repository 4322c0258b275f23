relmq_python_test(integration.handover_grants test_grants SERVERS TIMEOUT 1200)
relmq_python_test(integration.company test_company SERVERS TIMEOUT 1200)
