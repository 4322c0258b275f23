/* admin/adopt/adopt.h - the state that the parts of `relmq adopt` share. README.md gives the order of the parts.
 *
 * The first failure stays in `err`, and every later statement is left out, so a sequence of steps is checked once.
 * Expressions name the old row NEW. A trigger does so anyway, and the other statements give the table that alias. */
#ifndef RELMQ_ADMIN_ADOPT_ADOPT_H
#define RELMQ_ADMIN_ADOPT_ADOPT_H

#include "db/session.h"
#include "outbox/status.h"
#include "program/args.h"
#include "records/reports/adoption.h"
#include "records/reports/check_row.h"

#define RELMQ__FRESH_ID "CAST(UUID() AS CHAR)"

enum { RELMQ__ADOPT_WAIT_MS = 10000 }; /* the default of --wait */

typedef enum relmq__role { /* what a column can be used for; begins with RELMQ__MESSAGE_COLUMNS */
	RELMQ__AS_ID,
	RELMQ__AS_KEY,
	RELMQ__AS_EXCHANGE,
	RELMQ__AS_ROUTING_KEY,
	RELMQ__AS_TYPE,
	RELMQ__AS_CONTENT_TYPE,
	RELMQ__AS_HEADERS,
	RELMQ__AS_PAYLOAD,
	RELMQ__AS_AGGREGATE,
	RELMQ__AS_STATUS,
	RELMQ__AS_SENT_AT,
	RELMQ__AS_RETRIES,
	RELMQ__AS_ORDER,
	RELMQ__AS_DUE,
	RELMQ__AS_HOLD,
	RELMQ__AS_ONLY,
	RELMQ__ROLES
} relmq__role;

typedef enum relmq__trigger { RELMQ__STAGE, RELMQ__SEND, RELMQ__CHANGE, RELMQ__MARK, RELMQ__TRIGGERS } relmq__trigger;

typedef struct relmq__old_column {
	const char *name, *type, *charset, *comment, *usual; /* `usual` is the column's default; "" stands for none */
	const char *sql, *text;  /* SQL for the column's value; for that value as UTF-8 or bytes */
	const char *constraints; /* the CHECKs, unique and foreign keys that name the column */
	const char *index;       /* a unique index of this column alone; or NULL */
	const char *sent_value;  /* SQL for the value that the column gets in a sent row; or NULL */
	long length;
	bool nullable, counts_up, number, binary, time, json, flag;
	bool leads_index;
	bool on_update;     /* each UPDATE of the row sets the column to the current time */
	bool ignored;       /* by --ignore, or replaced by --map */
	bool means_nothing; /* by --ignore */
} relmq__old_column;

typedef struct relmq__adoption {
	const relmq__args *args;
	const relmq__settings *settings;
	bool reads;   /* --by reading */
	bool is_read; /* the table is adopted by reading already */
	relmq__db db;
	relmq__error err;
	const char *refusal;   /* the whole message, of which err.text may hold only the start; or NULL */
	uint64_t changed_rows; /* by the last relmq__adopt_run() */
	void *texts;           /* owns every text of this struct */
	/* Set by table.c: */
	const char *name, *schema, *table, *outbox; /* `name` is for people; the others are quoted for SQL */
	const char *schema_name, *table_name;       /* not quoted */
	const char *records;                        /* message_check, quoted */
	const char *where;                          /* the condition that finds the table in information_schema */
	const char *tag; /* identifies the table in rows of message_outbox and message_check */
	bool gone, beside_outbox, has_record;
	relmq__old_column *columns;
	size_t column_count;
	const relmq__old_column *row_id;
	const char *triggers[RELMQ__TRIGGERS]; /* the names of relmq's triggers on the table; NULL: absent */
	/* Set by mapping.c: */
	const relmq__old_column *roles[RELMQ__ROLES]; /* the column of each role; or NULL */
	relmq__old_column computed[RELMQ__ROLES];     /* a role's expression, in the form of a column */
	const char *constants[RELMQ__ROLES];          /* a role's fixed value, from an option; or NULL */
	bool by_hand[RELMQ__ROLES];
	const char *expressions, *sets; /* a checksum of each expression, after a comma; the SQL of --set; or "" */
	const char *is_ours; /* the SQL condition that relmq may send and mark a row: the role `only`, or TRUE */
	const char *id, *key, *contents; /* the three parts of `values` */
	const char *order;               /* of the old rows, for ORDER BY */
	const char *values;              /* SQL for the values of RELMQ__MESSAGE_COLUMNS */
	const char *old_values;          /* `values` for the rows that are taken over, whose ids have no checksum */
	bool id_has_checksum;            /* set by command.c: an id that is made of the row id ends with a checksum */
	const char *fault;               /* SQL that says why a row cannot be sent, and is NULL if it can */
	/* Set by sent.c: */
	const char *says_unsent; /* the SQL condition that a row is unsent */
	const char *unsent;      /* `says_unsent`, narrowed to the rows that relmq is to take now */
	const char *unknown;     /* by reading: the condition that a row's status is not known; or NULL */
	const char *set_sent;    /* the assignments that make a row sent; NULL: sent rows are deleted */
	const char *statuses;    /* for people: the values of the status column, and what each means */
	bool marks_new;
	/* Set by renamed.c, and for an adoption by reading by reading.c: */
	const char *renamed;  /* the table to which the triggers have moved; or NULL */
	long long generation; /* how often the table's row ids have begun again */
	bool begins_generation;
	const char *other_ids_by; /* the command of a stored mapping that makes other message ids; or NULL */
} relmq__adoption;

#endif
