relmq_integration_test(alerts fakes/fakeweb)
relmq_integration_test(history)
relmq_integration_test(tickets)
target_sources(test_tickets PRIVATE
    ${PROJECT_SOURCE_DIR}/admin/health/alerts/tickets.c ${PROJECT_SOURCE_DIR}/admin/health/alerts/merge.c
    ${PROJECT_SOURCE_DIR}/admin/health/alerts/formats.c)
relmq_python_test(integration.alert_services test_services SERVERS)
