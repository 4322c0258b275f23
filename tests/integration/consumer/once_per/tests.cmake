# `once_per`, seen from outside.
relmq_python_test(integration.once_per_sql test_handlers.Sql test_handlers.SqlBatches test_handlers.Procedure
    test_handlers.Plugin test_handlers.Partitions test_ended SERVERS)
relmq_python_test(integration.once_per_calls test_handlers.Http test_handlers.HttpConcurrent test_handlers.Exec
    test_handlers.ExecConcurrent test_handlers.PartitionsByHttp test_deploys SERVERS)
relmq_python_test(integration.once_per_no_broker test_handlers.SqlWithoutBroker test_handlers.SqlBatchesWithoutBroker
    test_handlers.PluginWithoutBroker test_handlers.HttpWithoutBroker test_handlers.ExecWithoutBroker SERVERS)
relmq_python_test(integration.once_per_tools test_values test_tools test_guide.InSql SERVERS)
relmq_python_test(integration.conflicts test_conflicts.Sql test_conflicts.SqlBatches test_conflicts.Procedure
    test_conflicts.Plugin test_conflicts.Http test_conflicts.ExecConcurrent test_conflicts.OtherWaysBack
    test_conflicts.Events SERVERS)
relmq_python_test(integration.conflicts_no_broker test_conflicts.SqlBatchesWithoutBroker
    test_conflicts.PluginWithoutBroker test_conflicts.HttpWithoutBroker test_conflicts.Keys
    test_conflicts.EventsWithoutBroker SERVERS)
relmq_python_test(integration.once_per_edges test_edges SERVERS)

if(NOT RELMQ_SANITIZE) # these tests call the compiler without a sanitizer
  list(JOIN relmq_mysql_CFLAGS " " client_cflags)
  list(JOIN relmq_mysql_LDFLAGS " " client_ldflags)
  set(compiler ENVIRONMENT RELMQ_CC=${CMAKE_C_COMPILER} "RELMQ_CLIENT_FLAGS=${client_cflags} ${client_ldflags}")
  relmq_python_test(integration.once_per_c test_handlers.Embedded test_guide.InC SERVERS ${compiler})
  relmq_python_test(integration.once_per_cxx test_handlers.EmbeddedCxx SERVERS LABELS needs:cxx ${compiler})
endif()
