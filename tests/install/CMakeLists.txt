# What users get: exported names, and each way of docs/C_LIBRARY.md to link the library.
add_test(NAME install.exports
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_exports.sh $<TARGET_FILE:relmq_shared>)
set_tests_properties(install.exports PROPERTIES LABELS "install;quick" TIMEOUT 120)

# Not with sanitizers: a foreign project's compiler knows nothing of them.
if(RELMQ_INSTALL AND NOT RELMQ_SANITIZE)
  foreach(name installed alone embedded reference)
    relmq_python_test(install.${name} test_${name} TIMEOUT 1200 ENVIRONMENT MYSQL_PACKAGE=${relmq_mysql_pc})
  endforeach()
  if(relmq_mysql_pc STREQUAL "libmariadb") # musl cannot load Debian's libmysqlclient, which needs libstdc++
    relmq_python_test(install.musl test_musl SERVERS TIMEOUT 1200 LABELS needs:musl
        ENVIRONMENT REALGCC=${CMAKE_C_COMPILER}) # musl-gcc would take Debian's
  endif()
endif()
relmq_label(needs:install install.installed install.embedded)
relmq_label(needs:reference install.reference)
