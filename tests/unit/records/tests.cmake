relmq_unit_test(envelope)
relmq_unit_test(report)
relmq_unit_test(pattern)
relmq_unit_test(reason)
