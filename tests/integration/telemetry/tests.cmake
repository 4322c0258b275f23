# tests/telemetry runs the journeys again, with the real collector.
foreach(name journeys exporter cloudevents)
  relmq_python_test(integration.telemetry_${name} test_${name} SERVERS TIMEOUT 900)
endforeach()
