# Installs the shells' completions, and the man pages and the JSON Schema that the programs print: see README.md.

set(RELMQ_ZSH_COMPLETION_DIR ${CMAKE_INSTALL_DATADIR}/zsh/site-functions CACHE STRING "Folder for zsh's completion")
set(RELMQ_NATIVE_PROGRAMS "" CACHE PATH "For a cross build: folder of relmq programs that can print the man pages")

install(FILES ${CMAKE_CURRENT_LIST_DIR}/completion.zsh DESTINATION ${RELMQ_ZSH_COMPLETION_DIR} RENAME _relmq)
foreach(name relmq relmq-publisher relmq-consumer)
  install(FILES ${CMAKE_CURRENT_LIST_DIR}/completion.bash
      DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME ${name})
endforeach()

# A sanitizer's runtime does not start under every kernel or sandbox, and that must not fail a build.
if(RELMQ_SANITIZE)
  return()
elseif(CMAKE_CROSSCOMPILING AND NOT CMAKE_CROSSCOMPILING_EMULATOR AND NOT RELMQ_NATIVE_PROGRAMS)
  message(STATUS "relmq: no man pages; a cross build needs RELMQ_NATIVE_PROGRAMS or CMAKE_CROSSCOMPILING_EMULATOR")
  return()
endif()

set(schema_program ${relmq_admin_target})
if(RELMQ_NATIVE_PROGRAMS)
  set(schema_program ${RELMQ_NATIVE_PROGRAMS}/relmq)
endif()
add_custom_command(OUTPUT ${PROJECT_BINARY_DIR}/relmq.schema.json
    COMMAND ${schema_program} --config-schema > relmq.schema.json.part
    COMMAND ${CMAKE_COMMAND} -E rename relmq.schema.json.part relmq.schema.json
    DEPENDS ${schema_program} WORKING_DIRECTORY ${PROJECT_BINARY_DIR} VERBATIM)
add_custom_target(relmq_json_schema ALL DEPENDS ${PROJECT_BINARY_DIR}/relmq.schema.json)
install(FILES ${PROJECT_BINARY_DIR}/relmq.schema.json DESTINATION ${CMAKE_INSTALL_DATADIR}/relmq OPTIONAL)

if(NOT RELMQ_MAN_PAGES)
  return()
endif()

function(relmq_man_page name section program option)
  set(page ${name}.${section})
  set(folder ${PROJECT_BINARY_DIR}/man/man${section})
  if(RELMQ_NATIVE_PROGRAMS)
    set(program ${RELMQ_NATIVE_PROGRAMS}/${program})
  elseif(program STREQUAL "relmq")
    set(program ${relmq_admin_target})
  endif()
  file(MAKE_DIRECTORY ${folder})
  add_custom_command(OUTPUT ${folder}/${page}
      COMMAND ${program} ${option} > ${page}.part
      COMMAND ${CMAKE_COMMAND} -E rename ${page}.part ${page}
      DEPENDS ${program} WORKING_DIRECTORY ${folder} VERBATIM)
  # OPTIONAL: a script may build only the programs and libraries before it installs.
  install(FILES ${folder}/${page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section} OPTIONAL)
  set(relmq_pages ${relmq_pages} ${folder}/${page} PARENT_SCOPE)
endfunction()

set(relmq_pages "")
foreach(name relmq relmq-publisher relmq-consumer)
  relmq_man_page(${name} 1 ${name} --man-page)
endforeach()
relmq_man_page(relmq.json 5 relmq --man-page-config)
add_custom_target(relmq_man_pages ALL DEPENDS ${relmq_pages})
add_dependencies(relmq_man_pages relmq_json_schema)
