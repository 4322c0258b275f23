relmq_python_test(integration.repair test_writing test_effects test_claims SERVERS TIMEOUT 900)
