relmq_python_test(lint.tree test_tree TIMEOUT 120 LABELS slow)
foreach(name setup entries)
  relmq_python_test(lint.${name} test_${name} TIMEOUT 120 LABELS gate)
endforeach()
