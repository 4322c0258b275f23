/* admin/show/page/form.h - the fields of a query or of a posted form. Knows no connection. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_FORM_H
#define RELMQ_ADMIN_SHOW_PAGE_FORM_H

#include <stddef.h>
#include <stdint.h>

enum { RELMQ__FORM_FIELDS = 128, RELMQ__FORM_BYTES = 2 << 20 };

typedef struct relmq__field {
	const char *name, *value; /* borrowed; each is followed by a NUL */
	size_t len;               /* of the value, which may hold any bytes */
} relmq__field;

typedef struct relmq__form {
	relmq__field fields[RELMQ__FORM_FIELDS];
	size_t count;
	bool too_many; /* fields beyond RELMQ__FORM_FIELDS were left out */
} relmq__form;

void relmq__form_add(relmq__form *form, const char *name, const char *value, size_t len);
/** Adds the fields of application/x-www-form-urlencoded text. Decodes `text` in place, which may be NULL. */
void relmq__form_parse(relmq__form *form, char *text);
/** The first field of that name, or NULL. */
const relmq__field *relmq__form_find(const relmq__form *form, const char *name);
/** The value of the first field of that name. NULL: missing, empty, or with a NUL byte. */
const char *relmq__form_text(const relmq__form *form, const char *name);
/** The field's value as a number. 0: missing, or no number. */
uint64_t relmq__form_number(const relmq__form *form, const char *name);
/** The field `group`. 0: missing. What is no group's number gives one that no message has, and never all messages. */
uint64_t relmq__form_group(const relmq__form *form);

#endif
