relmq_python_test(integration.saga_coordinator test_coordinator test_together test_way_out test_restored test_changed
    SERVERS TIMEOUT 900)
relmq_python_test(integration.saga_paused test_paused SERVERS)
