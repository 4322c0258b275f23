# Today's programs and library against each release, which is built once from the repository's history.

# Further arguments name tests: SUBJECT is test_SUBJECT.py, SUBJECT.CLASS a part of it, and operators.SUBJECT a module
# of that folder. The entry's name has _ in place of the dot, in small letters.
function(relmq_release version commit)
  add_test(NAME released.${version}.build COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build.sh ${commit}
      ${PROJECT_BINARY_DIR}/released/${version} -DRELMQ_MYSQL=${RELMQ_MYSQL})
  set_tests_properties(released.${version}.build PROPERTIES
      LABELS released FIXTURES_SETUP ${version} TIMEOUT 900)

  foreach(test ${ARGN})
    string(REPLACE . _ name ${test})
    string(TOLOWER released.${version}.${name} name)
    string(REPLACE test_operators. tests.released.operators.test_ module test_${test})
    set(servers SERVERS)
    if(test STREQUAL chart)
      set(servers "")
    endif()
    relmq_python_test(${name} ${module} ${servers}
        FIXTURES ${version} ENVIRONMENT RELEASED_VERSION=${version} MYSQL_PACKAGE=${relmq_mysql_pc})
  endforeach()
endfunction()

# What each release could store.
set(since_0_1 stored setup_first.Daemons)
set(since_0_2 ${since_0_1} sagas checks watching.Tickets)
set(since_0_3 ${since_0_2} resize calls adopted actions)
set(since_0_4 ${since_0_3} no_broker change_over bindings pause reading losses)
set(since_0_5 ${since_0_4} missing set_aside outage)
set(since_0_6 ${since_0_5} key_from retired given_up resent accepted recorded_host)
set(since_0_7 ${since_0_6} once_per on_park procedures)

# What was made for the last release, and the upgrade from it.
set(last rolling.Shop rolling.SharedKeys rolling.SharedKeysWithoutBroker rolling.SharedShards confirmation
    tiers.Tiers commands config variables examples first_steps headers embedded cxx watching.Routes watching.Keys)
foreach(subject audit backups bindings change_over deploys outbox page parked queues resend sagas virtual_hosts waiting)
  list(APPEND last operators.${subject})
endforeach()

# Debian has no Helm. Where micromamba cannot fetch it, the other tests still run.
find_program(RELMQ_MICROMAMBA micromamba)
if(RELMQ_MICROMAMBA)
  list(APPEND last chart)
endif()

relmq_release(0.1.0 d68108868e8699cb07d57fd71042ead5904854f1 ${since_0_1})
relmq_release(0.2.0 b3bc83a25bbfb99feda1787366f09e26bd7df474 ${since_0_2} setup_first.Setup)
relmq_release(0.3.0 79f4b5aa0c1aac05f06a6a50fe5f09bde5b6ef2a ${since_0_3} setup_first.Setup)
relmq_release(0.4.0 35913300698991d9e967dc2d820699af6bc9700e ${since_0_4} setup_first.Setup)
relmq_release(0.5.0 89ca5974c040f65af1eef9366bde880bd2798aad ${since_0_5} setup_first.Setup)
relmq_release(0.6.0 6963f411c5ee4165a04e3725837cfc8850665bc5 ${since_0_6} setup_first.Setup)
relmq_release(0.7.0 8dbfce2e9a94c99344905b935fcb51a5dcf2deb9 ${since_0_7} ${last})

# This one needs the fixture of the coordinator's tests, so it lies beside them.
relmq_python_test(released.0.2.0.stuck_saga tests.integration.saga.coordinator.test_released SERVERS
    FIXTURES 0.2.0 ENVIRONMENT RELEASED_DIR=${PROJECT_BINARY_DIR}/released/0.2.0)

relmq_label(needs:chart released.0.7.0.chart)
relmq_label(needs:cxx released.0.7.0.cxx)
relmq_label(needs:dump released.0.7.0.operators_backups)

foreach(name stored headers rolling_shop confirmation)
  relmq_label(gate released.0.7.0.${name})
endforeach()
