/* schema/fit.h - whether a column or key that the server shows can serve as the one that a migration defines. The two
 * servers spell one definition in several ways, and a user may widen a column or lengthen an index. */
#ifndef RELMQ_SCHEMA_FIT_H
#define RELMQ_SCHEMA_FIT_H

#include "schema/ddl.h"

/** The column `found` keeps every value of the type of `needed`, unchanged. */
bool relmq__fit_type(const relmq__ddl_element *needed, const relmq__ddl_element *found);
/** The character set of a column of text that is not utf8mb4; else empty. `options` are those of its table. */
relmq__ddl_text relmq__fit_other_charset(const relmq__ddl_element *found, relmq__ddl_text options);
/** What the column `found` has lost, such as "AUTO_INCREMENT"; NULL: nothing. A user may change a constant default. */
const char *relmq__fit_lost_trait(const relmq__ddl_element *needed, const relmq__ddl_element *found);
/** `longer`: further columns may follow those of a unique key. Any other key may always have them. */
bool relmq__fit_key(const relmq__ddl_element *needed, const relmq__ddl_element *found, bool longer);

#endif
