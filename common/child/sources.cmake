list(APPEND relmq_library_sources
    common/child/child.c
    common/child/command.c)
