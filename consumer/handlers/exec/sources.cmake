list(APPEND relmq_library_sources
    consumer/handlers/exec/answer.c
    consumer/handlers/exec/delivery_json.c
    consumer/handlers/exec/exec.c
    consumer/handlers/exec/protocol.c)
