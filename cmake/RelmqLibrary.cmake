# The library, shared and static from one set of objects, and what it needs.

# pkg_check_modules() writes to the cache, which a host shares: hence the prefixes. relmq-config.cmake.in has the same.
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(relmq_jansson REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(relmq_rabbitmq REQUIRED IMPORTED_TARGET librabbitmq>=0.11)
pkg_check_modules(relmq_openssl REQUIRED IMPORTED_TARGET openssl>=1.1.1)
pkg_check_modules(relmq_zlib REQUIRED IMPORTED_TARGET zlib)
set(relmq_mysql_pc ${RELMQ_MYSQL})
if(RELMQ_MYSQL STREQUAL "auto")
  pkg_search_module(relmq_any_mysql REQUIRED libmariadb mysqlclient)
  set(relmq_mysql_pc ${relmq_any_mysql_MODULE_NAME})
endif()
pkg_check_modules(relmq_mysql REQUIRED IMPORTED_TARGET ${relmq_mysql_pc})
if(relmq_mysql_pc STREQUAL "libmariadb" AND relmq_mysql_VERSION VERSION_LESS 3.3)
  message(FATAL_ERROR "relmq needs libmariadb 3.3 or later: ${relmq_mysql_VERSION} cannot refuse to send a password in "
      "cleartext")
endif()
set(relmq_links PkgConfig::relmq_mysql PkgConfig::relmq_rabbitmq PkgConfig::relmq_openssl PkgConfig::relmq_jansson
    PkgConfig::relmq_zlib Threads::Threads -ldl -lm) # a bare "m" could be a host's target
list(APPEND relmq_links ${relmq_counters}) # for RELMQ_COVERAGE; a program without counters would print an error

# Each part lists its own files.
foreach(part common/base common/json common/settings common/sql common/db common/mq common/spans common/schema
    common/needs common/outbox common/records common/child common/program publisher dlx consumer/handlers consumer)
  include(${part}/sources.cmake)
endforeach()

add_library(relmq_objects OBJECT ${relmq_library_sources})
relmq_compile_as_product(relmq_objects)
set_target_properties(relmq_objects PROPERTIES POSITION_INDEPENDENT_CODE ON)

foreach(kind SHARED STATIC)
  string(TOLOWER ${kind} suffix)
  set(lib relmq_${suffix})
  add_library(${lib} ${kind} $<TARGET_OBJECTS:relmq_objects>)
  set_target_properties(${lib} PROPERTIES
      OUTPUT_NAME relmq
      VERSION ${PROJECT_VERSION}
      SOVERSION ${PROJECT_VERSION_MAJOR})
  target_include_directories(${lib} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
  # outbox.h and consumer.h show MYSQL*: a program that uses them also needs the MySQL client library.
  target_link_libraries(${lib} PUBLIC PkgConfig::relmq_mysql PRIVATE relmq_flags ${relmq_links})
endforeach()
set_target_properties(relmq_shared PROPERTIES EXPORT_NAME relmq)
# A handler that outlasts shutdown_timeout still runs after the close, so dlclose() must leave the code in place.
target_link_options(relmq_shared PRIVATE LINKER:-z,nodelete)
add_library(relmq::relmq ALIAS relmq_shared)
add_library(relmq::relmq_static ALIAS relmq_static)

# A host builds only the kind that it links. An installation needs both.
if(NOT PROJECT_IS_TOP_LEVEL AND NOT RELMQ_INSTALL)
  set_target_properties(relmq_objects relmq_shared relmq_static PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
