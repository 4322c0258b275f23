relmq_python_test(integration.admin_audit test_audit SERVERS TIMEOUT 900)
relmq_label(needs:pika integration.admin_audit)
