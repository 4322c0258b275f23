# What a failure costs, and parked messages that hold their keys, seen from outside.
relmq_python_test(integration.by_cause test_by_cause SERVERS)
relmq_python_test(integration.expiration test_expiration SERVERS)
relmq_python_test(integration.half_done test_half_done SERVERS)
relmq_python_test(integration.on_park test_on_park SERVERS TIMEOUT 900)
relmq_python_test(integration.one_attempt test_one_attempt SERVERS)
relmq_python_test(integration.replays test_replays.Sql test_replays.SqlBatches test_replays.Procedure
    test_replays.Plugin test_replays.Http test_replays.ExecConcurrent test_replays.Partitions test_replays.InTheBroker
    SERVERS)
relmq_python_test(integration.replays_no_broker test_replays.SqlBatchesWithoutBroker test_replays.HttpWithoutBroker
    test_replays.Watching SERVERS)
