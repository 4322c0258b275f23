/* consumer/handlers/plugin/plugin.c - a callback that comes from a shared object. */
#include "consumer/handlers/plugin/plugin.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <relmq/plugin.h>

#include "base/error.h"
#include "consumer/handlers/callback.h"
#include "consumer/handlers/factory.h"
#include "db/client.h"

typedef struct plugin {
	relmq__callback call; /* must be the first member: see callback.h */
	void *object;
	const relmq_plugin *table;
} plugin;

static relmq_code refuse(const char *path, const char *why, relmq__error *err)
{
	(void) relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "plugin %s: %s", path, why);
	return RELMQ_ECONFIG;
}

/* dlerror() usually starts with the path, which refuse() adds anyway. */
static relmq_code refuse_dl(const char *path, relmq__error *err)
{
	const char *why = dlerror();
	size_t len = strlen(path);
	if (why == NULL)
		return refuse(path, "cannot be loaded", err);
	if (strncmp(why, path, len) == 0 && strncmp(why + len, ": ", 2) == 0)
		why += len + 2;
	return refuse(path, why, err);
}

static relmq_code check_table(const char *path, const relmq_plugin *table, relmq__error *err)
{
	if (table == NULL)
		return refuse(path, "relmq_plugin_entry() returned no table", err);
	if (table->abi != RELMQ_PLUGIN_ABI)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "plugin %s: built for plugin ABI %u, this program has %d; build it again", path, table->abi,
		    RELMQ_PLUGIN_ABI);
	if (table->handle == NULL)
		return refuse(path, "its table has no handle function", err);
	return RELMQ_OK;
}

static relmq_code load(plugin *p, const char *path, relmq__error *err)
{
	const relmq_plugin *(*entry)(void) = NULL;
	p->object = dlopen(path, RTLD_NOW | RTLD_LOCAL);
	if (p->object == NULL)
		return refuse_dl(path, err);

	void *symbol = dlsym(p->object, "relmq_plugin_entry");
	if (symbol == NULL)
		return refuse(path, "it exports no relmq_plugin_entry()", err);
	memcpy(&entry, &symbol, sizeof(entry)); /* ISO C has no cast to a function pointer */

	relmq__error why = {};
	if (relmq__client_check_handler(p->object, &why) != RELMQ_OK)
		return refuse(path, why.text, err);

	p->table = entry();
	return check_table(path, p->table, err);
}

static relmq_code start(plugin *p, const char *path, const char *argument, relmq__error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
	p->call.fn = p->table->handle;
	p->call.batch = p->table->handle_batch;
	if (p->table->open == NULL || p->table->open(argument, &p->call.arg, &why) == 0)
		return RELMQ_OK;
	why.text[sizeof(why.text) - 1] = '\0';
	return refuse(path, why.text[0] != '\0' ? why.text : "its open() failed and did not say why", err);
}

/* An opened plugin stays mapped, because its threads and exit handlers may still run. */
static void close_plugin(relmq__handler *h)
{
	plugin *p = (plugin *) h;
	if (p->table->close != NULL)
		p->table->close(p->call.arg);
	free(p);
}

relmq_code relmq__handler_plugin_open(relmq__handler **out, const char *path, const char *argument, relmq__error *err)
{
	static const relmq__handler_ops singly = {
		.run = relmq__callback_run, .close = close_plugin, .runs_user_code = true
	};
	static const relmq__handler_ops in_batches = { .run = relmq__callback_run,
		.run_batch = relmq__callback_run_batch,
		.close = close_plugin,
		.runs_user_code = true };

	plugin *p = calloc(1, sizeof(*p));
	if (p == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = load(p, path, err);
	if (code == RELMQ_OK)
		code = start(p, path, argument != NULL ? argument : "", err);

	if (code == RELMQ_OK) {
		p->call.base.ops = p->call.batch != NULL ? &in_batches : &singly;
		*out = &p->call.base;
		return RELMQ_OK;
	}

	if (p->object != NULL)
		(void) dlclose(p->object);
	free(p);
	return code;
}

static relmq_code check_file(const relmq__consumer_queue *q, relmq__error *err)
{
	if (access(q->handler.path, R_OK) == 0)
		return RELMQ_OK;
	return relmq__fail_from(
	    err, RELMQ_ECONFIG, RELMQ_F_FATAL, RELMQ_FROM_OS, errno, "plugin %s: %s", q->handler.path, strerror(errno));
}

static relmq_code open_plugin(
    relmq__handler **out, const relmq__settings *s, const relmq__consumer_queue *q, relmq__error *err)
{
	(void) s;
	return relmq__handler_plugin_open(out, q->handler.path, q->handler.argument, err);
}

const relmq__handler_factory relmq__plugin_factory = { .open = open_plugin, .check = check_file };
