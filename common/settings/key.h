/* settings/key.h - one row of a table of keys. */
#ifndef RELMQ_SETTINGS_KEY_H
#define RELMQ_SETTINGS_KEY_H

#include <stddef.h>
#include <stdint.h>

typedef enum relmq__config_type {
	RELMQ__CONFIG_STRING,        /* char *, min..max bytes, no NUL inside                   */
	RELMQ__CONFIG_PATH,          /* char *; a relative one starts at the file's own folder  */
	RELMQ__CONFIG_SECRET,        /* char *, never in the file and never shown               */
	RELMQ__CONFIG_BOOL,          /* bool                                                    */
	RELMQ__CONFIG_INT,           /* int64_t, min..max                                       */
	RELMQ__CONFIG_DECIMAL,       /* int64_t thousandths, min..max; 0.5 in the file          */
	RELMQ__CONFIG_DURATION,      /* int64_t milliseconds, min..max; "5s" in the file        */
	RELMQ__CONFIG_DURATION_TEXT, /* char *: a duration in its shortest form, such as "90m"  */
	RELMQ__CONFIG_CHOICE,        /* int: index into `choices`                               */
	RELMQ__CONFIG_LIST,          /* array and size_t count, min..max items, each as `sub`   */
	RELMQ__CONFIG_OBJECT         /* a struct inside the struct, by the table `sub`          */
} relmq__config_type;

enum {                                   /* flags */
	RELMQ__CONFIG_REQUIRED = 1,      /* no default: the file must have it */
	RELMQ__CONFIG_WHOLE_SECONDS = 2, /* DURATION: only whole seconds */
	RELMQ__CONFIG_HIDDEN = 8,        /* STRING: allowed in the file, but never shown */
	RELMQ__CONFIG_OR_TEXT = 16,      /* OBJECT of a STRING and CHOICEs: may be written as the STRING alone */
	RELMQ__CONFIG_LINES = 32,        /* STRING: may be written as a list of lines */
	RELMQ__CONFIG_CODE = 64,         /* STRING: SQL or a program's argument, in which ${NAME} is no mistake */
	RELMQ__CONFIG_LATE = 128,        /* if absent, a LIST stays empty and a CHOICE -1, for the caller to fill */
	RELMQ__CONFIG_PARTS = 256,       /* STRING: may be written as a list of parts, which become its lines */
	RELMQ__CONFIG_BY_HOST = 512      /* a table's first row: no value means the same as the key's absence */
};

typedef struct relmq__config_key {
	const char *key; /* NULL ends a table */
	relmq__config_type type;
	size_t offset;        /* of the value in its struct                             */
	size_t count_offset;  /* LIST: of the count                                     */
	size_t unset_offset;  /* of a bool that says that the key has its fallback; 0: none */
	const char *fallback; /* default as plain text; LIST: words; NULL: "" or no item */
	int64_t min, max;
	const char *const *choices;          /* CHOICE: names, NULL ends                 */
	const struct relmq__config_key *sub; /* OBJECT: table. LIST: the row of one item */
	size_t size;                         /* LIST: sizeof one item                    */
	unsigned flags;
	const char *instead; /* names a list in the same table; if the list has items, this key is refused */
	const char *help;    /* one line, without a final full stop */
	/* What a change of the key does in a rolling deploy. Each key below consumer and dlx has this text, or inherits
	 * it from its OBJECT. */
	const char *deploy;
} relmq__config_key;

enum { RELMQ__CONFIG_PATH_SIZE = 192, RELMQ__VARIABLE_SIZE = 80, RELMQ__CONFIG_DECIMAL_SIZE = 32 };

/** Does the key's value stand in the file without quotes or brackets? */
static inline bool relmq__config_is_bare(const relmq__config_key *k)
{
	return k->type == RELMQ__CONFIG_INT || k->type == RELMQ__CONFIG_DECIMAL || k->type == RELMQ__CONFIG_BOOL;
}

/** Has neither the file nor a variable set this key of the struct `base`? False if the struct does not keep that. */
static inline bool relmq__config_is_unset(const relmq__config_key *k, const void *base)
{
	return k->unset_offset != 0 && *(const bool *) ((const char *) base + k->unset_offset);
}

/** A DECIMAL as the file has it: 500 is "0.5", and 2000 is "2". Returns `text`. */
const char *relmq__config_decimal(int64_t thousandths, char text[RELMQ__CONFIG_DECIMAL_SIZE]);

/** The variable of the key at `path`: RELMQ_MYSQL_HOST for mysql.host. False: a key inside a list has none. */
bool relmq__config_variable(const char *path, char name[RELMQ__VARIABLE_SIZE]);

/* The offset of a member. Does not compile when the member's type is not T. */
#define RELMQ__CONFIG_AT(S, member, T) (offsetof(S, member) + 0 * sizeof(_Generic(((S *) 0)->member, T : 1)))

#endif
