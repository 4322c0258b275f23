list(APPEND relmq_library_sources
    common/sql/lexer.c)
