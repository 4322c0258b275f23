set(setup_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/saga/coordinator)
add_test(NAME integration.admin_setup
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_tables test_broker
        test_bindings test_no_broker)
add_test(NAME integration.admin_setup_scripts
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_scripts)
add_test(NAME integration.admin_sharing
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_sharing.Declared)
add_test(NAME integration.admin_partitions
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_sharing.Running)
set_tests_properties(integration.admin_setup integration.admin_setup_scripts integration.admin_sharing
    integration.admin_partitions PROPERTIES
    LABELS integration FIXTURES_REQUIRED stack TIMEOUT 1200
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${setup_environment}")
relmq_label(slow integration.admin_setup_scripts integration.admin_partitions)
