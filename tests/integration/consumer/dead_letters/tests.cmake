# What a failure costs, and parked messages that hold their keys, seen from outside.
relmq_python_test(integration.by_cause test_by_cause SERVERS)
relmq_python_test(integration.on_park test_on_park SERVERS TIMEOUT 900)
