# The operators' procedures of each release's manual, with that release's programs and with today's.

function(relmq_operators version)
  foreach(subject ${ARGN})
    relmq_python_test(released.${version}.operators_${subject} tests.released.operators.test_${subject} SERVERS
        FIXTURES ${version} ENVIRONMENT RELEASED_VERSION=${version})
  endforeach()
  if(backups IN_LIST ARGN)
    relmq_label(needs:dump released.${version}.operators_backups)
  endif()
endfunction()

set(subjects_0_1 deploys outbox parked virtual_hosts waiting)
set(subjects_0_2 ${subjects_0_1} sagas)
set(subjects_0_3 ${subjects_0_2} page)
set(subjects_0_4 ${subjects_0_3} backups bindings change_over queues resend)
set(subjects_0_5 ${subjects_0_4} audit)
relmq_operators(0.1.0 ${subjects_0_1})
relmq_operators(0.2.0 ${subjects_0_2})
relmq_operators(0.3.0 ${subjects_0_3})
relmq_operators(0.4.0 ${subjects_0_4})
relmq_operators(0.5.0 ${subjects_0_5})
relmq_operators(0.6.0 ${subjects_0_5})
