# Programs as a user writes them, linked with this build's shared library.
list(JOIN relmq_mysql_CFLAGS " " client_cflags)
list(JOIN relmq_mysql_LDFLAGS " " client_libs)
set(compiler RELMQ_CC=${CMAKE_C_COMPILER} "RELMQ_CLIENT_CFLAGS=${client_cflags}" "RELMQ_CLIENT_LIBS=${client_libs}"
    RELMQ_CLIENT=${relmq_mysql_pc}
    "RELMQ_WARNINGS=$<JOIN:$<TARGET_PROPERTY:relmq_flags,INTERFACE_COMPILE_OPTIONS>, >")
if(RELMQ_BUILD_EXAMPLES)
  relmq_python_test(library.service test_service SERVERS)
endif()
if(RELMQ_INSTALL)
  set(cxx SERVERS TIMEOUT 1200 ENVIRONMENT ${compiler} RELMQ_SANITIZE=${RELMQ_SANITIZE})
  relmq_python_test(library.cxx_gcc test_cxx.Gcc ${cxx})
  if(NOT RELMQ_SANITIZE)
    relmq_python_test(library.cxx_clang test_cxx.Clang ${cxx})
  endif()
endif()
relmq_label(needs:cxx library.cxx_gcc library.cxx_clang)

if(RELMQ_SANITIZE) # the other tests call the compiler without sanitizers
  return()
endif()
relmq_python_test(library.examples test_examples SERVERS ENVIRONMENT ${compiler})
if(RELMQ_INSTALL)
  relmq_python_test(library.first_page test_first_page SERVERS TIMEOUT 900)
  relmq_label(needs:cxx library.first_page)
endif()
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
