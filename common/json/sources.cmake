list(APPEND relmq_library_sources
    common/json/digits.c
    common/json/nearest.c
    common/json/path.c
    common/json/place.c
    common/json/print.c
    common/json/stream.c
    common/json/text.c
    common/json/write.c)
