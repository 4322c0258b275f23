# The parts of the page that need no server run in every preset.
set(timeout 240)
relmq_unit_test(page_parts
    "$<FILTER:$<TARGET_OBJECTS:relmq>,INCLUDE,/(page/(body|chart|difference|html)|serve/guesses)[.]c>")

if(NOT RELMQ_SANITIZE) # a browser takes too long to run three times
  relmq_python_test(integration.page test_page SERVERS TIMEOUT 1500)
  relmq_python_test(integration.page_actions test_actions SERVERS TIMEOUT 1500)
  relmq_python_test(integration.page_services test_services SERVERS)
  foreach(name direction edits filters stale trace)
    relmq_python_test(integration.page_${name} test_${name} SERVERS TIMEOUT 1500)
  endforeach()
endif()
