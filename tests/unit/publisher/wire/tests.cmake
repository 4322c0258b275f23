relmq_unit_test(routing ${fakebroker})
