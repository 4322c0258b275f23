# The service in C. README.md builds the one in C++, so that relmq's own build needs no C++ compiler.
add_executable(example_embedded service.c)
set_target_properties(example_embedded PROPERTIES OUTPUT_NAME service)
target_compile_definitions(example_embedded PRIVATE _XOPEN_SOURCE=700)
target_link_libraries(example_embedded PRIVATE relmq_flags relmq::relmq Threads::Threads)
