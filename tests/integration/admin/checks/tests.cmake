# The entry starts hundreds of processes, so its total time says only how fast the machine is. Each wait in it has its
# own deadline, which finds a hang. The time-out is that of a whole step of CI.
relmq_python_test(integration.reconcile test_findings test_failures test_looks test_runs test_servers test_time SERVERS
    TIMEOUT 2400)
relmq_python_test(integration.check_results test_check_results SERVERS)

include(${CMAKE_CURRENT_LIST_DIR}/repair/tests.cmake)
