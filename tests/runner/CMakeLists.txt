# The runner is tested with the real ctest, Criterion and unittest, on sample cases that fail at their first try.
add_compile_options(${relmq_unoptimized})
relmq_test_program(test_runner samples.c ${relmq_testenv})
relmq_python_test(lint.runner test_runner test_tiers LABELS slow)
relmq_python_test(lint.ci test_ci LABELS gate)
relmq_python_test(lint.stall test_stall SERVERS)
