# The programs, and what only they need. relmq_programs lists their targets.
pkg_check_modules(relmq_curl REQUIRED IMPORTED_TARGET libcurl>=7.68)
pkg_check_modules(relmq_microhttpd REQUIRED IMPORTED_TARGET libmicrohttpd>=0.9.71)

# The programs link the objects, because they call internal functions that the shared library hides.
# They export the public functions for plugins.
function(relmq_program target alias)
  add_executable(${target} ${ARGN} consumer/review.c $<TARGET_OBJECTS:relmq_objects>)
  add_executable(${alias} ALIAS ${target})
  relmq_compile_as_product(${target})
  set_target_properties(${target} PROPERTIES ENABLE_EXPORTS ON)
  set(relmq_programs ${relmq_programs} ${target} PARENT_SCOPE)
endfunction()
set(relmq_programs "")

# What needs libcurl is not part of the library, so that applications do not need it.
set(relmq_http_client ${CMAKE_CURRENT_SOURCE_DIR}/common/http/client.c
    ${CMAKE_CURRENT_SOURCE_DIR}/common/http/diagnosis.c
    ${CMAKE_CURRENT_SOURCE_DIR}/common/http/tls_files.c)
set(relmq_exporter ${relmq_http_client} common/spans/exporter.c common/spans/otel.c)

if(PROJECT_IS_TOP_LEVEL)
  set(relmq_admin_target relmq)
else()
  set(relmq_admin_target relmq-admin) # a host may call a target of its own relmq
endif()
include(admin/sources.cmake)
relmq_program(${relmq_admin_target} relmq::admin ${relmq_admin_sources} publisher/daemon.c consumer/daemon.c
    ${relmq_program_handlers} ${relmq_exporter})
set_target_properties(${relmq_admin_target} PROPERTIES OUTPUT_NAME relmq)
target_link_libraries(${relmq_admin_target} PRIVATE PkgConfig::relmq_curl PkgConfig::relmq_microhttpd)

relmq_program(relmq-publisher relmq::publisher publisher/main.c publisher/daemon.c ${relmq_exporter})
target_link_libraries(relmq-publisher PRIVATE PkgConfig::relmq_curl)

relmq_program(relmq-consumer relmq::consumer consumer/main.c consumer/daemon.c ${relmq_program_handlers}
    ${relmq_exporter})
target_link_libraries(relmq-consumer PRIVATE PkgConfig::relmq_curl)

include(common/program/manual/sources.cmake)
