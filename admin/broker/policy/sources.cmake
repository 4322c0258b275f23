# The scripts' policies are compiled in, so the program and the scripts have one source.
set(relmq_policies "")
foreach(kind work parked)
  set(file ${CMAKE_CURRENT_SOURCE_DIR}/rabbit-policies/${kind}.json)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} bytes HEX)
  string(REGEX REPLACE "(..)" "'\\\\x\\1'," bytes "${bytes}")
  string(APPEND relmq_policies "const char relmq__policy_${kind}[] = { ${bytes} 0 };\n")
endforeach()
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/policy_files.c CONTENT [[
/* Generated from rabbit-policies. */
#include "admin/broker/policy/policy.h"
@relmq_policies@]])

list(APPEND relmq_admin_sources
    ${PROJECT_BINARY_DIR}/policy_files.c
    admin/broker/policy/foreign.c
    admin/broker/policy/in_force.c
    admin/broker/policy/nodes.c
    admin/broker/policy/policy.c)
