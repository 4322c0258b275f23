list(APPEND relmq_library_sources
    common/sql/checks.c
    common/sql/lexer.c)
