list(APPEND relmq_library_sources
    consumer/handlers/embedded/embedded.c)
