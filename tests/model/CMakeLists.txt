# The protocol as a model, see README.md. Half a minute of one processor; ./dev model checks more.
add_test(NAME model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.py --quick)
set_tests_properties(model PROPERTIES LABELS "model;needs:model" TIMEOUT 900
    COST 100 ENVIRONMENT "RELMQ_MODEL_DIR=${PROJECT_BINARY_DIR}/model")
