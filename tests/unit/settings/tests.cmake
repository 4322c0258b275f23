relmq_unit_test(config)
relmq_unit_test(hosts)
relmq_unit_test(renewed)
relmq_unit_test(saga_settings)
relmq_unit_test(settings)
relmq_unit_test(settings_alerts)
relmq_unit_test(settings_show)
relmq_unit_test(sharing)
relmq_unit_test(uri)
relmq_unit_test(variables)
relmq_python_test(unit.as_typed test_as_typed)
relmq_python_test(unit.defaults test_defaults)
relmq_python_test(unit.json_schema test_json_schema)
relmq_python_test(unit.shown_urls test_shown_urls)
relmq_python_test(unit.tls_rule test_tls)

# The target configuration-page writes docs/CONFIGURATION.md; the test fails when the page is out of date.
set(key_tables ${relmq_library_sources})
list(FILTER key_tables INCLUDE REGEX "^common/settings/key")
list(TRANSFORM key_tables PREPEND ${PROJECT_SOURCE_DIR}/)
add_executable(print_configuration_page ${CMAKE_CURRENT_LIST_DIR}/configuration_page.c ${key_tables}
    ${PROJECT_SOURCE_DIR}/common/base/clock.c)
target_include_directories(print_configuration_page PRIVATE ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/common)
target_compile_definitions(print_configuration_page PRIVATE _GNU_SOURCE)
target_link_libraries(print_configuration_page PRIVATE relmq_flags)
set(configuration_page ${PROJECT_SOURCE_DIR}/docs/CONFIGURATION.md)
add_custom_target(configuration-page
    COMMAND print_configuration_page ${configuration_page} > CONFIGURATION.md
    COMMAND ${CMAKE_COMMAND} -E copy CONFIGURATION.md ${configuration_page} VERBATIM)
add_test(NAME unit.configuration_page COMMAND bash -o pipefail -c
    [["$0" "$1" | diff -u "$1" - || ! echo "run: cmake --build build/dev --target configuration-page"]]
    $<TARGET_FILE:print_configuration_page> ${configuration_page})
set_tests_properties(unit.configuration_page PROPERTIES LABELS unit TIMEOUT ${timeout})
