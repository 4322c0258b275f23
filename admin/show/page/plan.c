/* admin/show/page/plan.c - one field for each member of an action. A missing field is NULL, and an empty one is "". */
#include "admin/show/page/plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/show/page/html.h"
#include "base/error.h"

#define TEXTS(X)  \
	X(token)  \
	X(seal)   \
	X(queue)  \
	X(search) \
	X(pattern) X(msg_id) X(key) X(exchange) X(routing_key) X(saga) X(saga_id) X(to_exchange) X(to_routing_key)

static void add(relmq__buf *out, const char *name, const char *value, size_t len)
{
	if (value == NULL)
		return;
	relmq__buf_addf(out, "&%s=", name);
	relmq__html_url_value(out, value, len);
}

void relmq__plan_write(relmq__buf *out, const relmq__action *a)
{
	relmq__buf_addf(out, "do=%s%s%s", relmq__action_names[a->kind], a->item_count == 0 ? "&all=1" : "",
	    a->forced ? "&forced=1" : "");
#define X(member) add(out, #member, a->member, a->member != NULL ? strlen(a->member) : 0);
	TEXTS(X)
#undef X
	if (a->group != 0)
		relmq__buf_addf(out, "&group=%s", relmq__label_number(a->group).text);
	for (size_t i = 0; i < a->item_count; i++)
		relmq__buf_addf(out, "&item=%s", relmq__label_number(a->items[i]).text);
	add(out, "body", a->body, a->body_len);
}

static const char *value_of(const relmq__form *form, const char *name)
{
	const relmq__field *f = relmq__form_find(form, name);
	return f != NULL ? f->value : NULL;
}

static void read_action(relmq__plan *p)
{
	relmq__action *a = &p->action;
	const char *kind = value_of(&p->form, "do");

	while (a->kind < RELMQ__ACT_KINDS && (kind == NULL || strcmp(kind, relmq__action_names[a->kind]) != 0))
		a->kind++;

#define X(member) a->member = value_of(&p->form, #member);
	TEXTS(X)
#undef X
	a->group = relmq__form_group(&p->form);
	a->forced = value_of(&p->form, "forced") != NULL;

	a->items = p->items;
	for (const relmq__field *f = p->form.fields; f < p->form.fields + p->form.count; f++) {
		if (strcmp(f->name, "item") == 0)
			p->items[a->item_count++] = strtoull(f->value, NULL, 10);
		if (strcmp(f->name, "body") == 0) {
			a->body = f->value;
			a->body_len = f->len;
		}
	}
}

relmq_code relmq__plan_check_fields(const relmq__form *form, const char *known, relmq__error *err)
{
	for (const relmq__field *f = form->fields; f < form->fields + form->count; f++) {
		char sought[32];
		const int len = snprintf(sought, sizeof(sought), " %s ", f->name);
		if (f->name[0] == '\0' && f->len == 0) /* as in "parked?&queue=orders" */
			continue;
		if (len >= (int) sizeof(sought) || strchr(f->name, ' ') != NULL || strstr(known, sought) == NULL)
			return relmq__fail(err, RELMQ_EINVAL, 0, "this address takes no parameter \"%s\"", f->name);

		const bool is_body = strcmp(f->name, "body") == 0 || strcmp(f->name, "text") == 0;
		if (!is_body && strlen(f->value) < f->len)
			return relmq__fail(err, RELMQ_EINVAL, 0, "the parameter \"%s\" has a NUL byte", f->name);
	}
	return RELMQ_OK;
}

static const char *fields_of(relmq__action_kind kind)
{
#define OF_ALL " do all item forced plan why token seal "
	if (kind <= RELMQ__ACT_DROP)
		return OF_ALL "queue search group pattern body text ";
	if (relmq__action_is_on_waiting(kind))
		return OF_ALL "queue search msg_id key ";
	if (relmq__action_is_on_queue(kind))
		return OF_ALL "queue ";
	if (kind < RELMQ__ACT_SAGA_RETRY)
		return OF_ALL "exchange routing_key to_exchange to_routing_key ";
	return OF_ALL "saga saga_id ";
#undef OF_ALL
}

relmq_code relmq__plan_read(relmq__plan *p, const relmq__form *form, const char *text, relmq__error *err)
{
	if (form != NULL)
		p->form = *form;
	if (text != NULL) {
		p->text = strdup(text);
		if (p->text == NULL)
			return relmq__fail_nomem(err);
	}

	relmq__form_parse(&p->form, p->text);
	read_action(p);
	if (p->action.kind == RELMQ__ACT_KINDS || p->form.too_many)
		return relmq__fail(err, RELMQ_EINVAL, 0, "this address names no action");

	/* A form in which no box is ticked must not mean everything. */
	if (p->action.item_count == 0 && value_of(&p->form, "all") == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "nothing is chosen: go back, and tick at least one box");
	return relmq__plan_check_fields(&p->form, fields_of(p->action.kind), err);
}
