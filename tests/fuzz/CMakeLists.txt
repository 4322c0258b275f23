# Fuzz targets for the code that reads untrusted input. Each target is linked with replay.c, which runs the kept inputs
# as a unit test. The preset `fuzz` links libFuzzer instead: see run.sh.
set(relmq_fuzz_targets address binlog envelope frames headers import json message outbox rows service settings
    handlers/exec handlers/http handlers/sql handlers/values)

add_custom_target(fuzz)
foreach(path ${relmq_fuzz_targets})
  get_filename_component(name ${path} NAME)
  set(program fuzz_${name})
  add_executable(${program} targets/${path}.c $<TARGET_OBJECTS:relmq_objects>)
  target_include_directories(${program} PRIVATE
      ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/common ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests)
  target_compile_definitions(${program} PRIVATE _GNU_SOURCE)
  target_link_libraries(${program} PRIVATE relmq_flags ${relmq_links})
  if(name MATCHES "^(http|message)$")
    target_sources(${program} PRIVATE ${relmq_http_handler})
    target_link_libraries(${program} PRIVATE PkgConfig::relmq_curl)
  elseif(name STREQUAL "rows")
    target_sources(${program} PRIVATE ${relmq_checks_plain})
  elseif(name STREQUAL "service")
    target_sources(${program} PRIVATE ${PROJECT_SOURCE_DIR}/admin/audit/services/answer.c)
  endif()
  if(RELMQ_FUZZ)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzz ${program})
  else()
    target_sources(${program} PRIVATE replay.c)
    add_test(NAME unit.fuzz_${name}
        COMMAND ${relmq_under} $<TARGET_FILE:${program}>
            ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name} ${CMAKE_CURRENT_SOURCE_DIR}/found/${name})
    set_tests_properties(unit.fuzz_${name} PROPERTIES LABELS unit TIMEOUT 240)
  endif()
endforeach()
