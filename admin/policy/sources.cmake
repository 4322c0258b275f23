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
#include "admin/policy/policy.h"
@relmq_policies@]])

list(APPEND relmq_admin_sources
    ${PROJECT_BINARY_DIR}/policy_files.c
    admin/policy/foreign.c
    admin/policy/in_force.c
    admin/policy/nodes.c
    admin/policy/policy.c)
