relmq_unit_test(json_path)
relmq_unit_test(json_print)
relmq_unit_test(json_write)
