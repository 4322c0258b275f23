foreach(folder adopt audit/recover audit/rounds checks develop/idle develop/trying health/alerts health/problems
    install/erase install/handover install/init install/remove install/setup messages/outbox messages/waiting
    show/page show/serve trace/actions trace/saga trace/timeline)
  include(${CMAKE_CURRENT_LIST_DIR}/${folder}/tests.cmake)
endforeach()
