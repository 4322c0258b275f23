list(APPEND relmq_library_sources
    consumer/handlers/saga/apply.c
    consumer/handlers/saga/coordinator.c
    consumer/handlers/saga/input.c
    consumer/handlers/saga/operate.c
    consumer/handlers/saga/record.c
    consumer/handlers/saga/step_span.c
    consumer/handlers/saga/store.c)
