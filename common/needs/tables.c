/* needs/tables.c - the table of what each program needs in the database. An account gets the sum of its rows. */
#include "needs/tables.h"

#include "db/literal.h"

/* Every table and view of schema/tables.sql. The column is that of the last migration, if a relay or a consumer needs
 * the table. message_step may be a user's view, which has only the first columns. */
#define TABLES(X)                            \
	X(relmq_schema, "version")           \
	X(relmq_schema_addition, "version")  \
	X(message_outbox, "status")          \
	X(message_outbox_text, "id")         \
	X(message_inbox, "type_hash")        \
	X(outbox_lease, "confirmed_at")      \
	X(outbox_relay, "report")            \
	X(message_deferred, "type_hash")     \
	X(message_step, "step")              \
	X(message_failure, "copy_type_hash") \
	X(message_parked, "placeholder")     \
	X(message_parked_text, "id")         \
	X(message_saga, "id")                \
	X(message_action, "outcome")         \
	X(message_check, "id")               \
	X(message_repair, "name")            \
	X(message_sought, "queue")           \
	X(relmq_layout, "takes_replies")     \
	X(relmq_lease, "expires_at")         \
	X(relmq_binding, "recorded_at")      \
	X(relmq_binding_guard, "consumed")   \
	X(relmq_broker, "broker")            \
	X(relmq_consumer, "report")          \
	X(relmq_consumer_sum, "report")      \
	X(relmq_process, "server")           \
	X(relmq_loss, "setting")             \
	X(relmq_retired, "retired_at")       \
	X(relmq_adoption, "reused_up_to")    \
	X(relmq_audit, "queue")              \
	X(relmq_exchange, "exchange")        \
	X(relmq_problem, "id")               \
	X(relmq_watch, "id")                 \
	X(relmq_minute, "minute")

#define AS_INDEX(table, column) INDEX_##table,
#define AS_ROW(table, column)   { #table, column, 0 },

enum { TABLES(AS_INDEX) TABLE_COUNT };
static const relmq__table_need tables[] = { TABLES(AS_ROW) };
static_assert(TABLE_COUNT < 64, "a set of tables is a 64-bit number");

#define ON(table)   (UINT64_C(1) << INDEX_##table)
#define EVERY_TABLE ((UINT64_C(1) << TABLE_COUNT) - 1)
#define VIEWS       (ON(message_outbox_text) | ON(message_parked_text))
#define VERSIONS    (ON(relmq_schema) | ON(relmq_schema_addition))

enum { SELECT = RELMQ__SELECT, INSERT = RELMQ__INSERT, UPDATE = RELMQ__UPDATE, DELETE = RELMQ__DELETE };
enum { DML = SELECT | INSERT | UPDATE | DELETE };

static const struct row {
	relmq__needer program;
	relmq__feature feature;
	unsigned rights;
	uint64_t tables;
} rows[] = {
	{ RELMQ__FOR_RELAY, RELMQ__ALWAYS, DML,
	    ON(message_outbox) | ON(outbox_lease) | ON(outbox_relay) | ON(relmq_process) | ON(relmq_loss) },
	{ RELMQ__FOR_RELAY, RELMQ__ALWAYS, SELECT | INSERT | UPDATE, ON(relmq_broker) },
	{ RELMQ__FOR_RELAY, RELMQ__ALWAYS, SELECT,
	    ON(relmq_schema) | ON(relmq_layout) | ON(relmq_binding) | ON(relmq_binding_guard) | ON(relmq_consumer) |
	        ON(relmq_consumer_sum) },
	{ RELMQ__FOR_RELAY, RELMQ__ALWAYS, SELECT | UPDATE, ON(relmq_adoption) }, /* no file shows an adoption */
	{ RELMQ__FOR_RELAY, RELMQ__WITHOUT_BROKER, SELECT | INSERT | UPDATE, ON(message_deferred) },

	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, DML,
	    ON(message_inbox) | ON(message_deferred) | ON(message_step) | ON(message_failure) | ON(relmq_layout) |
	        ON(relmq_lease) | ON(relmq_consumer) | ON(relmq_consumer_sum) | ON(relmq_process) | ON(relmq_loss) },
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, SELECT,
	    VERSIONS | ON(outbox_lease) | ON(relmq_binding) | ON(relmq_binding_guard) | ON(relmq_broker) |
	        ON(relmq_retired) | ON(relmq_watch) },
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, SELECT | DELETE, ON(message_action) }, /* purges it if no serve runs */
	/* Also with a broker: the table takes a message that is too large for the parking queue. */
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, SELECT | INSERT | UPDATE, ON(message_parked) },
	/* No file shows that its handlers never send: another service's saga may ask any queue for an answer. */
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, INSERT, ON(message_outbox) },
	{ RELMQ__FOR_CONSUMER, RELMQ__WITH_BINDINGS, DML, ON(relmq_binding) | ON(relmq_binding_guard) },
	{ RELMQ__FOR_CONSUMER, RELMQ__WITH_SAGAS, DML, ON(message_saga) | ON(message_outbox) },

	{ RELMQ__FOR_SERVE, RELMQ__ALWAYS, SELECT, EVERY_TABLE },
	{ RELMQ__FOR_SERVE, RELMQ__ALWAYS, DML,
	    ON(message_action) | ON(relmq_layout) | ON(relmq_loss) | ON(relmq_problem) | ON(relmq_watch) |
	        ON(relmq_minute) },
	{ RELMQ__FOR_SERVE, RELMQ__WITH_AUDIT, DML, ON(relmq_audit) | ON(message_sought) },
	{ RELMQ__FOR_SERVE, RELMQ__WITH_ACTIONS, DML, ON(message_outbox) | ON(message_parked) },
	{ RELMQ__FOR_SERVE, RELMQ__WITH_ACTIONS, UPDATE | DELETE, ON(message_deferred) },
	{ RELMQ__FOR_SERVE, RELMQ__WITH_ACTIONS, INSERT | UPDATE,
	    ON(message_inbox) | ON(message_failure) | ON(message_saga) },
	{ RELMQ__FOR_SERVE, RELMQ__WITH_ACTIONS_WITHOUT_BROKER, INSERT, ON(message_deferred) },

	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, SELECT, VERSIONS | VIEWS },
	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, DML, EVERY_TABLE & ~(VERSIONS | VIEWS) },
};
enum { ROW_COUNT = sizeof(rows) / sizeof(rows[0]) };

bool relmq__table_needs_next(unsigned programs, const relmq__settings *s, size_t *at, relmq__table_need *need)
{
	while (*at < TABLE_COUNT) {
		uint64_t table = UINT64_C(1) << *at;
		*need = tables[(*at)++];

		for (const struct row *r = rows; r < rows + ROW_COUNT; r++)
			if ((r->program & programs) != 0 && (r->tables & table) != 0 &&
			    relmq__feature_is_used(r->feature, s))
				need->rights |= r->rights;
		if (need->rights != 0)
			return true;
	}
	return false;
}

static void add_rights(relmq__buf *out, unsigned rights)
{
	static const char *const names[] = { "SELECT", "INSERT", "UPDATE", "DELETE" };
	const char *before = "";
	for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if ((rights & 1U << i) == 0)
			continue;
		relmq__buf_addf(out, "%s%s", before, names[i]);
		before = ", ";
	}
}

void relmq__table_need_add_grant(
    relmq__buf *sql, const relmq__table_need *need, const char *database, const char *user, const char *host)
{
	relmq__buf_adds(sql, "GRANT ");
	add_rights(sql, need->rights);
	relmq__sql_addf(sql, " ON %s:name.%s TO %s:name@%s:name", database, need->table, user, host);
}

static void add_tables(relmq__buf *out, uint64_t set)
{
	bool is_most = __builtin_popcountll(set) > TABLE_COUNT / 2;
	const char *before = is_most ? " but " : "";
	if (is_most) {
		relmq__buf_adds(out, "all of relmq's tables and views");
		set = ~set;
	}

	for (size_t i = 0; i < TABLE_COUNT; i++) {
		if ((set & UINT64_C(1) << i) == 0)
			continue;
		relmq__buf_addf(out, "%s`%s`", before, tables[i].table);
		before = ", ";
	}
}

void relmq__table_needs_describe(FILE *out)
{
	relmq__buf text = { 0 };
	relmq__buf_adds(&text, "| Account | If the configuration has | Rights | Tables |\n|---|---|---|---|\n");

	for (const struct row *r = rows; r < rows + ROW_COUNT; r++) {
		const char *feature = relmq__feature_name(r->feature);
		relmq__buf_addf(&text, "| %s | %s | ", relmq__needer_name(r->program), feature != NULL ? feature : "");
		add_rights(&text, r->rights);
		relmq__buf_adds(&text, " | ");
		add_tables(&text, r->tables);
		relmq__buf_adds(&text, " |\n");
	}

	(void) fputs(relmq__buf_text(&text), out);
	relmq__buf_free(&text);
}
