# Only the programs have this kind, so that the library does not need libcurl.
set(relmq_http_handler
    ${PROJECT_SOURCE_DIR}/common/http/client.c
    ${PROJECT_SOURCE_DIR}/common/http/tls_files.c
    ${PROJECT_SOURCE_DIR}/consumer/handlers/http/answer.c
    ${PROJECT_SOURCE_DIR}/consumer/handlers/http/credentials.c
    ${PROJECT_SOURCE_DIR}/consumer/handlers/http/headers.c
    ${PROJECT_SOURCE_DIR}/consumer/handlers/http/headers_file.c
    ${PROJECT_SOURCE_DIR}/consumer/handlers/http/http.c
    ${PROJECT_SOURCE_DIR}/consumer/handlers/http/pool.c
    ${PROJECT_SOURCE_DIR}/consumer/handlers/http/request.c)
list(APPEND relmq_program_handlers ${relmq_http_handler})
