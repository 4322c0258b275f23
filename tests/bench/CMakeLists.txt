# Benchmarks: programs over the library's own objects, run by run.sh on servers of their own.
add_library(relmq_bench OBJECT
    rig/bare.c rig/baseline.c rig/basics.c rig/bench.c rig/collector.c rig/cost.c rig/delay.c rig/effects.c
    rig/listener.c rig/loopback.c rig/outbox.c rig/programs.c rig/service.c rig/tap.c rig/turns.c rig/yardstick.c)
target_include_directories(relmq_bench PUBLIC
    ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/common ${PROJECT_SOURCE_DIR})
target_compile_definitions(relmq_bench PUBLIC _GNU_SOURCE RELMQ_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
target_link_libraries(relmq_bench PUBLIC relmq_flags ${relmq_links})
foreach(name relay consumer single held dlx latency idle backlog crowd migrate saga service spring inbox partitions
    once_per claiming)
  add_executable(bench-${name} ${name}.c $<TARGET_OBJECTS:relmq_objects>)
  target_link_libraries(bench-${name} PRIVATE relmq_bench)
endforeach()
add_executable(bench-far rig/far.c rig/basics.c rig/delay.c rig/loopback.c)
target_compile_definitions(bench-far PRIVATE _GNU_SOURCE)
target_link_libraries(bench-far PRIVATE relmq_flags Threads::Threads)
configure_file(reconcile.py bench-reconcile COPYONLY)
configure_file(page.py bench-page COPYONLY)
configure_file(until_idle.py bench-until-idle COPYONLY)

# The handler of `consumer --plugin` and `once_per`. Not linked with the library: relmq-consumer has it.
add_library(bench_plugin MODULE rig/plugin.c)
target_include_directories(bench_plugin PRIVATE ${PROJECT_SOURCE_DIR}/include ${relmq_mysql_INCLUDE_DIRS})
target_link_libraries(bench_plugin PRIVATE relmq_flags)
foreach(name consumer once_per)
  target_compile_definitions(bench-${name} PRIVATE RELMQ_BENCH_PLUGIN="$<TARGET_FILE:bench_plugin>")
  add_dependencies(bench-${name} bench_plugin)
endforeach()

if(BUILD_TESTING)
  add_test(NAME bench.side_by_side COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/rig/test_run.sh)
  set_tests_properties(bench.side_by_side PROPERTIES TIMEOUT 120)
  relmq_python_test(bench.faults test_judging IN ${CMAKE_CURRENT_SOURCE_DIR}/peers TIMEOUT 120)
endif()
