relmq_integration_test(dlx consumer/testdlx)
relmq_integration_test(dlx_api)
relmq_integration_test(dlx_export consumer/testdlx)
relmq_integration_test(dlx_list consumer/testdlx)
relmq_integration_test(dlx_drop consumer/testdlx)
relmq_integration_test(dlx_readers)
relmq_integration_test(dlx_replay consumer/testdlx)
relmq_integration_test(dlx_unknown consumer/testdlx)
relmq_integration_test(dlx_watch)
add_executable(test_tidy ${PROJECT_SOURCE_DIR}/examples/dlx/tidy.c)
target_compile_definitions(test_tidy PRIVATE _POSIX_C_SOURCE=200809L)
target_link_libraries(test_tidy PRIVATE relmq_flags relmq::relmq)
target_compile_definitions(test_dlx_api PRIVATE TIDY="$<TARGET_FILE:test_tidy>")
add_dependencies(test_dlx_api test_tidy)
relmq_integration_test(ladder)

add_test(NAME integration.dlx_parking
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_count test_edits test_sessions)
add_test(NAME integration.dlx_rows
    COMMAND ${support}/with-stack.sh ${stack} /usr/bin/python3 -B -m unittest -v test_no_broker test_rows)
add_dependencies(relmq_test_tools test_tidy)
set(parking_environment RELMQ_BINARY_DIR=${PROJECT_BINARY_DIR} RELMQ_TEST_SLOWER=${relmq_slower}
    PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/saga/coordinator)
set_tests_properties(integration.dlx_parking integration.dlx_rows
    PROPERTIES LABELS integration FIXTURES_REQUIRED stack TIMEOUT 600
    WORKING_DIRECTORY ${CMAKE_CURRENT_LIST_DIR} ENVIRONMENT "${parking_environment}")
