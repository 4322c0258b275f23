list(APPEND relmq_library_sources consumer/handlers/callback.c)

# Each row of the table names a folder, which adds its files to relmq_library_sources or to relmq_program_handlers.
set(relmq_program_handlers "")
set(relmq_kinds_table ${PROJECT_SOURCE_DIR}/common/settings/handler_kinds.h)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${relmq_kinds_table})
file(READ ${relmq_kinds_table} relmq_kinds)
string(REGEX MATCHALL "\tX\\([A-Z0-9_]+, [a-z0-9_]+" relmq_kinds "${relmq_kinds}")
list(TRANSFORM relmq_kinds REPLACE ".* " "")
foreach(kind IN LISTS relmq_kinds)
  include(${CMAKE_CURRENT_LIST_DIR}/${kind}/sources.cmake)
endforeach()
