/* settings/handler_kinds.h - the kinds of handler that a configuration can name. */
#ifndef RELMQ_SETTINGS_HANDLER_KINDS_H
#define RELMQ_SETTINGS_HANDLER_KINDS_H

/* A row X(ID, name, external) gives the constant RELMQ__HANDLER_ID and the value "name" of the key `handler.kind`. The
 * build takes the kind's code from the folder `name` in consumer/handlers/, which defines relmq__name_factory. An
 * external handler acts outside the transaction. */
#define RELMQ__HANDLER_KINDS(X)  \
	X(SQL, sql, false)       \
	X(PLUGIN, plugin, false) \
	X(HTTP, http, true)      \
	X(EXEC, exec, true)      \
	X(SAGA, saga, false)     \
	X(EMBEDDED, embedded, false)

#define RELMQ__HANDLER_KIND_ID(id, name, external) RELMQ__HANDLER_##id,
typedef enum relmq__handler_kind { RELMQ__HANDLER_KINDS(RELMQ__HANDLER_KIND_ID) } relmq__handler_kind;

/* The elements of an array that has each kind's name at the kind's index, and NULL at the end. */
#define RELMQ__HANDLER_KIND_NAME(id, name, external)     #name,
#define RELMQ__HANDLER_KIND_NAMES                        RELMQ__HANDLER_KINDS(RELMQ__HANDLER_KIND_NAME) NULL

#define RELMQ__HANDLER_KIND_EXTERNAL(id, name, external) external,
static inline bool relmq__handler_kind_is_external(int kind)
{
	static const bool by_kind[] = { RELMQ__HANDLER_KINDS(RELMQ__HANDLER_KIND_EXTERNAL) };
	return by_kind[kind];
}

#endif
