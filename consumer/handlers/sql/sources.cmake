list(APPEND relmq_library_sources
    consumer/handlers/sql/array.c
    consumer/handlers/sql/batch.c
    consumer/handlers/sql/carry.c
    consumer/handlers/sql/convert.c
    consumer/handlers/sql/decimal.c
    consumer/handlers/sql/hidden.c
    consumer/handlers/sql/inserts.c
    consumer/handlers/sql/instant.c
    consumer/handlers/sql/sql.c
    consumer/handlers/sql/statement.c
    consumer/handlers/sql/steps.c
    consumer/handlers/sql/template.c
    consumer/handlers/sql/tokens.c
    consumer/handlers/sql/types.c
    consumer/handlers/sql/unseen.c
    consumer/handlers/sql/use.c
    consumer/handlers/sql/value.c)
