# The flags that all targets share.

# These variables hold for relmq's folders only, whatever a host has chosen for its own.
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_UNITY_BUILD OFF) # static names have no prefix, so two files may use the same one
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
endif()

# Asserts on invariants stay on, in release builds too.
foreach(config RELEASE RELWITHDEBINFO MINSIZEREL)
  string(REPLACE "-DNDEBUG" "" CMAKE_C_FLAGS_${config} "${CMAKE_C_FLAGS_${config}}")
endforeach()
if(NOT PROJECT_IS_TOP_LEVEL)
  add_compile_options(-UNDEBUG) # a host has further ways to define it
endif()

add_library(relmq_flags INTERFACE)
target_compile_options(relmq_flags INTERFACE
    -Wall -Wextra -Wpedantic -Wconversion -Wshadow
    $<$<BOOL:${RELMQ_WERROR}>:-Werror>)
# Without the optimizer, gcc misjudges the lengths of texts.
target_compile_options(relmq_flags INTERFACE $<$<AND:$<CONFIG:Debug>,$<C_COMPILER_ID:GNU>>:-Wno-format-truncation>)
if(RELMQ_SANITIZE)
  # The code that sanitizers add hides the range of a number from the compiler.
  target_compile_options(relmq_flags INTERFACE
      -fsanitize=${RELMQ_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all
      $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>)
  target_link_options(relmq_flags INTERFACE -fsanitize=${RELMQ_SANITIZE})
endif()
if(RELMQ_FUZZ)
  target_compile_options(relmq_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(RELMQ_COVERAGE)
  # With %c, a process keeps its counters in a mapped file, so kill -9 loses none; gcov writes them only at exit.
  # With %m, all processes of a program share one file. The path is compiled in, because tests clear the environment.
  set(relmq_counters -fprofile-instr-generate=${PROJECT_BINARY_DIR}/counters/%c%m.profraw)
  set(relmq_coverage ${relmq_counters} -fcoverage-mapping -fprofile-update=atomic
      "SHELL:-mllvm -runtime-counter-relocation")
  # clang names a static function after its file without the folder, and would count two such functions as one.
  string(APPEND CMAKE_C_COMPILE_OBJECT " -Xclang -main-file-name -Xclang <SOURCE>")
endif()

# How the library's and the programs' sources are compiled.
function(relmq_compile_as_product target)
  # BEFORE: a host's include_directories() may hold a base/log.h, too.
  target_include_directories(${target} BEFORE PRIVATE
      ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/common ${PROJECT_SOURCE_DIR})
  target_compile_definitions(${target} PRIVATE _GNU_SOURCE $<$<BOOL:${RELMQ_FAIL_POINTS}>:RELMQ_FAIL_POINTS>)
  target_compile_options(${target} PRIVATE ${relmq_coverage})
  target_link_libraries(${target} PRIVATE relmq_flags ${relmq_links})
  set_target_properties(${target} PROPERTIES C_VISIBILITY_PRESET hidden)
endfunction()
