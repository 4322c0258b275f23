list(APPEND relmq_library_sources
    consumer/saga/coordinator/apply.c
    consumer/saga/coordinator/handler.c
    consumer/saga/coordinator/headers.c
    consumer/saga/coordinator/input.c
    consumer/saga/coordinator/record.c
    consumer/saga/coordinator/store.c
    consumer/saga/operate.c
    consumer/saga/transitions.c)
