/* admin/show/page/form.c - a fixed table of fields that point into the request. */
#include "admin/show/page/form.h"

#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>

void relmq__form_add(relmq__form *form, const char *name, const char *value, size_t len)
{
	if (form->count == RELMQ__FORM_FIELDS)
		form->too_many = true;
	else
		form->fields[form->count++] = (relmq__field){ name, value != NULL ? value : "", len };
}

void relmq__form_parse(relmq__form *form, char *text)
{
	for (char *value; (value = strsep(&text, "&")) != NULL;) {
		for (char *plus = value; (plus = strchr(plus, '+')) != NULL;)
			*plus = ' ';
		const char *name = strsep(&value, "=");
		if (value != NULL)
			relmq__form_add(form, name, value, MHD_http_unescape(value));
	}
}

const relmq__field *relmq__form_find(const relmq__form *form, const char *name)
{
	for (size_t i = 0; i < form->count; i++)
		if (strcmp(form->fields[i].name, name) == 0)
			return &form->fields[i];
	return NULL;
}

const char *relmq__form_text(const relmq__form *form, const char *name)
{
	const relmq__field *f = relmq__form_find(form, name);
	return f != NULL && f->len > 0 && strlen(f->value) == f->len ? f->value : NULL;
}

uint64_t relmq__form_number(const relmq__form *form, const char *name)
{
	const char *text = relmq__form_text(form, name);
	return text != NULL && text[strspn(text, "0123456789")] == '\0' ? strtoull(text, NULL, 10) : 0;
}

uint64_t relmq__form_group(const relmq__form *form)
{
	const uint64_t group = relmq__form_number(form, "group");
	return group == 0 && relmq__form_text(form, "group") != NULL ? UINT64_MAX : group;
}
