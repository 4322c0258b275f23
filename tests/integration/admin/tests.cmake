foreach(folder actions adopt alerts erase idle outbox page problems recover reconcile saga serve setup trace trying
    waiting)
  include(${CMAKE_CURRENT_LIST_DIR}/${folder}/tests.cmake)
endforeach()
