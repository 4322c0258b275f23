list(APPEND relmq_library_sources
    common/schema/compare.c
    common/schema/create.c
    common/schema/ddl.c
    common/schema/fit.c
    common/schema/fix.c
    common/schema/migrate.c
    common/schema/migrate_lock.c
    common/schema/schema.c
    common/schema/statement.c)
