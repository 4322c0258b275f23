/* schema/compare.h - compares the tables of a database with those that its recorded migrations make. Changes nothing.
 *
 * Columns, keys and checks that a user has added are no difference. A table that the account may not see is
 * left out. */
#ifndef RELMQ_SCHEMA_COMPARE_H
#define RELMQ_SCHEMA_COMPARE_H

#include "db/session.h"
#include "schema/ddl.h"
#include "schema/schema.h"

/** How one table or view differs. `fixable` and `by_hand` continue the sentence "The table ...", and are empty or in
 *  one line. */
typedef struct relmq__difference {
	char table[65];
	bool foreign;  /* the table has relmq's name and is not relmq's, so relmq must not change it */
	bool unusable; /* the table is foreign or missing, or lacks a needed column or row */
	bool gone;     /* a table is missing, and the fix would create it empty */
	relmq__buf fixable, by_hand;
	relmq__buf script; /* fixes `fixable`; each statement ends with ";\n" */
} relmq__difference;

typedef struct relmq__differences {
	relmq__difference *items; /* in the order of the migrations */
	size_t count;
	int additions; /* how many are applied; a missing one is no difference. -1: the account may not read that */
} relmq__differences;

/** One round trip for each table. A database that is newer than `versions` has no differences. `out` is empty after a
 *  failure. */
[[nodiscard]] relmq_code relmq__schema_compare(
    relmq__db *db, const relmq__migrations *versions, relmq__differences *out, relmq__error *err);
void relmq__differences_free(relmq__differences *all);
/** The first foreign table, or NULL. */
const relmq__difference *relmq__differences_foreign(const relmq__differences *all);

/* --- fit.c ----------------------------------------------------------------------------------- */

/* Whether a column or key that the server shows can serve as the one that a migration defines. The two servers spell
 * one definition in several ways, and a user may widen a column or lengthen an index. */

/** The column `found` keeps every value of the type of `needed` unchanged, or will once its lost trait is back. */
bool relmq__fit_type(const relmq__ddl_element *needed, const relmq__ddl_element *found);
/** The type for the MODIFY that brings a lost trait back. A type that the user has widened stays. */
relmq__ddl_text relmq__fit_type_to_keep(const relmq__ddl_element *needed, const relmq__ddl_element *found);
/** The character set of a column of text that is not utf8mb4; else empty. `options` are those of its table. */
relmq__ddl_text relmq__fit_other_charset(const relmq__ddl_element *found, relmq__ddl_text options);
/** What the column `found` has lost, such as "AUTO_INCREMENT"; NULL: nothing. A user may change a constant default.
 *  `body` is that of the column's table. */
const char *relmq__fit_lost_trait(
    const relmq__ddl_element *needed, const relmq__ddl_element *found, relmq__ddl_text body);
/** Can the key `found` serve as `needed`? A key that is not unique may have further columns; a unique key only with
 *  `longer`. */
bool relmq__fit_key(const relmq__ddl_element *needed, const relmq__ddl_element *found, bool longer);

#endif
