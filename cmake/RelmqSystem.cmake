# Refuses a system on which relmq cannot be built, before the compiler fails in every file.
if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "relmq needs Linux, and this build is for ${CMAKE_SYSTEM_NAME}.")
endif()

# The sources use #embed, constexpr and enums with a type.
if((CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_LESS 16) OR
    (CMAKE_C_COMPILER_ID STREQUAL "Clang" AND CMAKE_C_COMPILER_VERSION VERSION_LESS 22))
  message(FATAL_ERROR "relmq needs GCC 16 or Clang 22, and ${CMAKE_C_COMPILER} is ${CMAKE_C_COMPILER_VERSION}. "
      "Delete the build folder, and configure with the PATH that relmq's cmake/toolchain.sh prints.")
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
