foreach(name tree setup entries)
  relmq_python_test(lint.${name} test_${name} TIMEOUT 120 LABELS gate)
endforeach()
