list(APPEND relmq_library_sources
    common/needs/broker.c
    common/needs/check.c
    common/needs/needs.c
    common/needs/tables.c)
