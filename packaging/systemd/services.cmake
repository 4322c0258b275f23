# Writes the services during the installation. install.cmake sets unitdir, bindir and datadir.
cmake_policy(VERSION 4.4)

foreach(folder unitdir bindir datadir)
  cmake_path(ABSOLUTE_PATH ${folder} BASE_DIRECTORY "${CMAKE_INSTALL_PREFIX}/")
  cmake_path(ABSOLUTE_PATH ${folder} NORMALIZE) # the prefix may be relative too
endforeach()
string(REPLACE "%" "%%" bindir "${bindir}")
string(REPLACE "%" "%%" datadir "${datadir}")

set(own_code_only [[
ProtectHome=yes
MemoryDenyWriteExecute=yes
ProcSubset=pid]])
set(relay [[
# No ProcSubset: by the boot id in /proc/sys, a relay recognises a killed predecessor and need not wait for its lease.
ProtectHome=yes
MemoryDenyWriteExecute=yes]])
set(runs_user_code [[
# Your programs run here. They may lie in /home, compile code as they run, and read /proc/meminfo.
ProtectHome=read-only]])

# A name that ends with @ is a template: each instance has its own configuration and credentials.
function(relmq_service name description)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "FROM;CONFINEMENT" "COMMAND;CREDENTIALS")
  set(config /etc/relmq/relmq.json)
  set(store relmq)
  if(name MATCHES "@$")
    set(config /etc/relmq/%i.json)
    set(store relmq.%i)
  endif()
  set(credentials "")
  foreach(secret ${arg_CREDENTIALS})
    string(APPEND credentials "LoadCredential=relmq.${secret}:${store}.${secret}\nSetCredential=relmq.${secret}:\\n\n")
  endforeach()
  list(POP_FRONT arg_COMMAND program)
  string(JOIN " " arguments --config ${config} ${arg_COMMAND})
  set(confinement "${${arg_CONFINEMENT}}")
  file(READ "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/shared.in" shared)
  string(CONFIGURE "${shared}" shared @ONLY)

  set(unit "${unitdir}/${name}.service")
  message(STATUS "Installing: $ENV{DESTDIR}${unit}")
  configure_file("${CMAKE_CURRENT_FUNCTION_LIST_DIR}/${arg_FROM}" "$ENV{DESTDIR}${unit}" @ONLY NO_SOURCE_PERMISSIONS)
  set(CMAKE_INSTALL_MANIFEST_FILES ${CMAKE_INSTALL_MANIFEST_FILES} "${unit}" PARENT_SCOPE)
endfunction()

set(daemon FROM daemon.service.in CREDENTIALS mysql-password rabbitmq-password)
relmq_service(relmq-publisher "relmq relay" ${daemon}
    COMMAND relmq-publisher CONFINEMENT relay)
relmq_service(relmq-publisher@ "relmq relay" ${daemon}
    COMMAND relmq-publisher CONFINEMENT relay)
relmq_service(relmq-consumer "relmq consumer" ${daemon}
    COMMAND relmq-consumer CONFINEMENT runs_user_code)
relmq_service(relmq-consumer@ "relmq consumer" ${daemon}
    COMMAND relmq-consumer CONFINEMENT runs_user_code)
relmq_service(relmq-dlx-watch "relmq watch of parked messages" ${daemon}
    COMMAND relmq parked watch CONFINEMENT own_code_only)
relmq_service(relmq-serve "relmq alerts, metrics and page" ${daemon}
    CREDENTIALS serve-password serve-secret alerts-url alerts-secret
    COMMAND relmq serve CONFINEMENT runs_user_code)
relmq_service(relmq-run "relmq relay, consumer and serve in one process" ${daemon}
    CREDENTIALS serve-password serve-secret alerts-url alerts-secret
    COMMAND relmq run CONFINEMENT runs_user_code)
relmq_service(relmq-reconcile "relmq checks that are due" FROM reconcile.service.in CREDENTIALS mysql-password
    COMMAND relmq reconcile --due CONFINEMENT runs_user_code)
