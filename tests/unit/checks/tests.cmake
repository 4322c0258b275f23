relmq_unit_test(form ${relmq_checks_plain})
relmq_unit_test(sorter ${relmq_checks_plain})
