foreach(name audit brokers idle losses no_broker places progress removing resend resend_as_0_5 tidying retention
    uncertain)
  relmq_python_test(integration.admin_${name} test_${name} SERVERS TIMEOUT 900)
endforeach()
relmq_label(needs:dump integration.admin_losses)
relmq_label(needs:pika integration.admin_audit integration.admin_resend integration.admin_resend_as_0_5)
relmq_label(needs:prometheus integration.admin_no_broker)
