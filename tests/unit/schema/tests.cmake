relmq_unit_test(series)
