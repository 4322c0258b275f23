list(APPEND relmq_library_sources
    consumer/handlers/plugin/plugin.c)
