/* admin/serve/serve.c - `relmq serve`: starts and stops the inspector, the HTTP server and the watcher. The main thread
 * never waits for a server, so slow clients are dropped in time. */
#include <poll.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/serve/routes.h"
#include "admin/serve/watcher.h"
#include "base/log.h"
#include "base/loops.h"
#include "program/args.h"
#include "program/program.h"

enum { TICK_MS = 100 };

static int no_thread(int error)
{
	return relmq__program_fail("cannot start a thread: %s", strerror(error));
}

static int run_until_signal(
    relmq__inspector *inspector, relmq__alerts *alerts, relmq__web *web, const sigset_t *signals)
{
	const volatile sig_atomic_t *stop = relmq__program_stop();
	relmq__watcher watcher;
	int error = relmq__watcher_start(&watcher, inspector, alerts);
	if (error != 0)
		return no_thread(error);
	(void) pthread_sigmask(SIG_UNBLOCK, signals, NULL);
	LOG_INFO("serve", "listening on http://%s/", web->where);
	relmq__loop_begin("serve");
	while (!*stop) {
		relmq__loop_turn();
		(void) poll(NULL, 0, TICK_MS);
		relmq__web_tick(web);
	}
	relmq__loop_end();
	LOG_INFO("serve", "stopping");
	relmq__inspector_stop(inspector);
	relmq__web_stop(web);
	relmq__watcher_end(&watcher);
	return RELMQ__EXIT_OK;
}

static int serve(relmq__inspector *inspector, const sigset_t *signals)
{
	relmq__routes routes;
	relmq__routes_init(&routes, inspector);
	relmq__web web = { .settings = &inspector->settings->serve, .route = relmq__routes_answer, .arg = &routes };
	relmq_error err = RELMQ_ERROR_INIT;
	relmq__alerts *alerts = NULL;
	relmq_code code = relmq__alerts_start(inspector->settings, &alerts, &err);
	if (code == RELMQ_OK)
		code = relmq__web_start(&web, &err);
	int status =
	    code == RELMQ_OK ? run_until_signal(inspector, alerts, &web, signals) : relmq__program_fail("%s", err.text);
	relmq__web_stop(&web);
	relmq__alerts_stop(alerts);
	return code == RELMQ_ECONFIG ? RELMQ__EXIT_USAGE : status;
}

int relmq__admin_serve(const relmq__settings *s, const relmq__args *a)
{
	if (a->operand_count > 0)
		return relmq__program_misuse(
		    "serve does not take %s: set serve.host and serve.port in the configuration", a->operands[0]);
	/* New threads inherit the mask, so these signals interrupt only the main thread. */
	sigset_t signals;
	(void) sigemptyset(&signals);
	(void) sigaddset(&signals, SIGTERM);
	(void) sigaddset(&signals, SIGINT);
	(void) pthread_sigmask(SIG_BLOCK, &signals, NULL);
	relmq__inspector inspector;
	int error = relmq__inspector_start(&inspector, s);
	if (error != 0)
		return no_thread(error);
	int status = serve(&inspector, &signals);
	relmq__inspector_stop(&inspector);
	relmq__inspector_end(&inspector);
	return status;
}
