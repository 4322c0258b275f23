# C programs as a user writes them, linked with this build's shared library. Not with sanitizers, which the tests'
# calls of the compiler do not use.
if(RELMQ_SANITIZE)
  return()
endif()
list(JOIN relmq_mysql_CFLAGS " " client_cflags)
list(JOIN relmq_mysql_LDFLAGS " " client_libs)
set(compiler RELMQ_CC=${CMAKE_C_COMPILER} "RELMQ_CLIENT_CFLAGS=${client_cflags}" "RELMQ_CLIENT_LIBS=${client_libs}"
    RELMQ_CLIENT=${relmq_mysql_pc}
    "RELMQ_WARNINGS=$<JOIN:$<TARGET_PROPERTY:relmq_flags,INTERFACE_COMPILE_OPTIONS>, >")
relmq_python_test(library.examples test_examples SERVERS ENVIRONMENT ${compiler})
relmq_python_test(library.clients test_clients.StandIn ENVIRONMENT ${compiler})

# The real other client library: MySQL 8.4's, which micromamba downloads, or the system's libmariadb.
if(relmq_mysql_pc STREQUAL libmariadb)
  find_program(relmq_other_client micromamba NO_CACHE)
else()
  pkg_get_variable(relmq_other_client libmariadb libdir)
endif()
if(relmq_other_client)
  relmq_python_test(library.other_client test_clients.Real SERVERS TIMEOUT 1500 ENVIRONMENT ${compiler})
endif()
