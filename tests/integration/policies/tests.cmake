if(NOT RELMQ_SANITIZE) # what they test are scripts
  foreach(name policies provision to_quorum)
    relmq_integration_test(${name} env/testscript)
  endforeach()
endif()
