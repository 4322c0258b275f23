foreach(name audit brokers idle losses no_broker places progress removing tidying retention uncertain)
  relmq_python_test(integration.admin_${name} test_${name} SERVERS TIMEOUT 900)
endforeach()
relmq_label(needs:dump integration.admin_losses)
relmq_label(needs:examples integration.admin_audit) # for pika
