/* admin/show/page/plan.h - an action as the fields of a link or a form. A link carries the fields to a preview, which
 * signs them, so the server keeps nothing between a preview and its confirmation. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_PLAN_H
#define RELMQ_ADMIN_SHOW_PAGE_PLAN_H

#include "admin/show/page/form.h"
#include "base/buf.h"
#include "base/error.h"
#include "records/actions/action.h"

typedef struct relmq__plan {
	relmq__action action;
	relmq__form form;
	uint64_t items[RELMQ__FORM_FIELDS];
	char *text;
} relmq__plan;

/** Refuses a field that is not among the `known` names, each with a blank before and after it, or whose value has a NUL
 *  byte. A filter that is ignored would select more than it says. */
[[nodiscard]] relmq_code relmq__plan_check_fields(const relmq__form *form, const char *known, relmq__error *err);
/** Appends the query of a URL: all of `a` but who, why and rate. */
void relmq__plan_write(relmq__buf *out, const relmq__action *a);
/** Reads the action from the fields of `form`, which it borrows, and then from `text`. Either may be NULL. `p` must be
 *  zero; free `p->text` in any case. */
[[nodiscard]] relmq_code relmq__plan_read(relmq__plan *p, const relmq__form *form, const char *text, relmq__error *err);

#endif
