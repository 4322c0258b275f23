/* schema/schema.h - the SQL of common/schema, compiled in: tables.sql for a new installation, and the migrations for an
 * older one. There are two series of migrations, each numbered from 1.
 *
 * VERSIONS (common/schema, counted in relmq_schema). A program ends when it finds a version that it does not know.
 * A new database has the newest. An older one stays at RELMQ__SCHEMA_BASE until `relmq migrate --to VERSION`, because
 * version 7 rebuilds an index of the outbox.
 *
 * ADDITIONS (common/schema/additions, counted in relmq_schema_addition). The last release keeps running beside them: an
 * addition is a new table or view, a nullable, invisible column, a new default, or a table's comment. Every
 * `relmq migrate` applies them. Today's programs need them all, and refuse to run without: see needs/check.h.
 *
 * Every statement must be harmless when it runs again, also after later statements have run. */
#ifndef RELMQ_SCHEMA_SCHEMA_H
#define RELMQ_SCHEMA_SCHEMA_H

enum {
	RELMQ__SCHEMA_BASE = 6,     /* the version that the programs need */
	RELMQ__SCHEMA_ONE_INDEX = 7 /* differs only in the outbox's keys, and lets the programs do without `due` */
};

/** tables.sql: RELMQ__SCHEMA_BASE with all additions. Each statement ends with ";\n". */
extern const char relmq__tables_sql[];

typedef struct relmq__migration {
	int version;
	const char *name; /* file name */
	const char *sql;  /* statements, each ended by ";\n" */
} relmq__migration;

typedef struct relmq__migrations {
	const char *table;             /* has a row for each migration that was applied */
	const relmq__migration *items; /* ascending */
	int count;
} relmq__migrations;

extern const relmq__migrations relmq__versions;
extern const relmq__migrations relmq__additions;

#endif
