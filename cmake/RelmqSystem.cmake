# Refuses a system on which relmq cannot be built, before the compiler fails in every file.
if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "relmq needs Linux, and this build is for ${CMAKE_SYSTEM_NAME}.")
endif()

# musl leaves the BSD lists to another package. A host's flags may fail any check, so stdio.h serves as a comparison.
include(CheckIncludeFile)
check_include_file(sys/queue.h relmq_has_queue_h)
if(NOT relmq_has_queue_h)
  unset(relmq_has_queue_h CACHE) # the next run looks again
  check_include_file(stdio.h relmq_has_stdio_h)
  if(relmq_has_stdio_h)
    message(FATAL_ERROR "relmq needs <sys/queue.h>. On Alpine, install bsd-compat-headers.")
  endif()
endif()
