if(NOT RELMQ_SANITIZE MATCHES "thread") # a signal in a read() that it restarts waits there for ever
  relmq_unit_test(program)
endif()
relmq_unit_test(progress)
relmq_unit_test(proposal)
relmq_unit_test(sigpipe)
relmq_unit_test(table)
