# Today's programs and library against each release, which is built once from the repository's history.

# Debian has no Helm. Where micromamba cannot fetch it, the other tests still run.
find_program(RELMQ_MICROMAMBA micromamba)

# Further arguments name the tests that not every release has.
function(relmq_release version commit)
  add_test(NAME released.${version}.build COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build.sh ${commit}
      ${PROJECT_BINARY_DIR}/released/${version} -DRELMQ_MYSQL=${RELMQ_MYSQL})
  set_tests_properties(released.${version}.build PROPERTIES
      LABELS released FIXTURES_SETUP ${version} TIMEOUT 900)

  set(release FIXTURES ${version} ENVIRONMENT RELEASED_VERSION=${version} MYSQL_PACKAGE=${relmq_mysql_pc})
  foreach(name upgrade commands config examples headers procedures relays ${ARGN})
    if(NOT name STREQUAL chart)
      relmq_python_test(released.${version}.${name} test_${name} SERVERS ${release})
    elseif(RELMQ_MICROMAMBA)
      relmq_python_test(released.${version}.chart test_chart LABELS needs:chart ${release})
    endif()
  endforeach()
  relmq_label(needs:cxx released.${version}.cxx)
endfunction()

set(since_0_2 sagas checks watching)
set(since_0_3 ${since_0_2} resize calls adopted actions variables chart)
set(since_0_4 ${since_0_3} no_broker change_over bindings pause rate reading losses first_steps)
set(since_0_5 ${since_0_4} defaults missing set_aside outage erase services)
set(since_0_6 ${since_0_5} key_from embedded cxx retired given_up resent accepted recorded_host once_per on_park)
relmq_release(0.1.0 d68108868e8699cb07d57fd71042ead5904854f1 partitions)
relmq_release(0.2.0 b3bc83a25bbfb99feda1787366f09e26bd7df474 partitions restored ${since_0_2})
relmq_release(0.3.0 79f4b5aa0c1aac05f06a6a50fe5f09bde5b6ef2a ${since_0_3})
relmq_release(0.4.0 35913300698991d9e967dc2d820699af6bc9700e audit ${since_0_4})
relmq_release(0.5.0 89ca5974c040f65af1eef9366bde880bd2798aad virtual_hosts ${since_0_5})
relmq_release(0.6.0 6963f411c5ee4165a04e3725837cfc8850665bc5 ${since_0_6})

# The gate checks what the last release has stored, the programs made for it, and its variables and defaults.
foreach(name upgrade no_broker headers examples procedures relays variables defaults missing set_aside outage resent)
  relmq_label(gate released.0.6.0.${name})
endforeach()

# A test_released.py of tests/integration runs the release's programs with the fixture of the tests beside it.
function(relmq_release_beside version name package)
  relmq_python_test(released.${version}.${name} tests.integration.${package}.test_released SERVERS
      FIXTURES ${version} ENVIRONMENT RELEASED_DIR=${PROJECT_BINARY_DIR}/released/${version})
endfunction()

relmq_release_beside(0.1.0 repair admin.reconcile.repair)
relmq_release_beside(0.2.0 coordinator saga.coordinator)

include(operators/tests.cmake)
