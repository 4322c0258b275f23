relmq_unit_test(envelope)
