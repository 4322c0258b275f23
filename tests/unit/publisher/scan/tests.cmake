relmq_unit_test(depth)
relmq_unit_test(followers)
relmq_unit_test(schedule)
