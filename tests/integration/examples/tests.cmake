# The examples of ./dev example. The builds with sanitizers leave them out, to save time.
if(RELMQ_BUILD_EXAMPLES AND NOT RELMQ_SANITIZE)
  foreach(name embedded lines saga shipping)
    relmq_python_test(integration.example_${name} test_${name} SERVERS
        ENVIRONMENT RELMQ_BUILD_DIR=${PROJECT_BINARY_DIR})
  endforeach()
endif()
