/* admin/install/init/secrets.c - the contents of the secret files: the servers' passwords, which are given, and the
 * page's password and the handler's token, which are random unless a variable has them. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "admin/install/init/init.h"
#include "program/program.h"

enum { PASSWORD_BYTES = 16, TOKEN_BYTES = 32 };

static void add_password(relmq__buf *out, const char *password)
{
	if (password[0] != '\0')
		relmq__buf_addf(out, "%s\n", password);
}

/* Ends the file's line with the value of `variable`, or else with `bytes` random bytes as hex digits. */
static int add_secret(relmq__init *in, relmq__init_file file, const char *variable, size_t bytes)
{
	relmq__buf *out = &in->contents[file];
	const char *given = getenv(variable);

	if (given != NULL && given[0] != '\0') {
		if (strpbrk(given, "\r\n") != NULL)
			return relmq__program_misuse("init: %s has a line break; remove it", variable);
		add_password(out, given);
		return RELMQ__EXIT_OK;
	}

	unsigned char random[TOKEN_BYTES];
	if (getentropy(random, bytes) != 0)
		return relmq__program_fail("init: the system gives no random bytes: %s", strerror(errno));

	relmq__buf_add_hex(out, random, bytes);
	relmq__buf_adds(out, "\n");
	explicit_bzero(random, sizeof(random));
	in->is_random[file] = true;
	return RELMQ__EXIT_OK;
}

/* The wrappers split the header at commas, and their frameworks differ in how they read other bytes than ASCII. */
static bool fits_header(const char *token)
{
	for (const char *c = token; *c != '\0'; c++)
		if (*c <= ' ' || *c > '~' || *c == ',')
			return false;
	return true;
}

int relmq__init_make_secrets(relmq__init *in)
{
	add_password(&in->contents[RELMQ__INIT_MYSQL_PASSWORD], in->s.mysql.password);
	add_password(&in->contents[RELMQ__INIT_RABBITMQ_PASSWORD], in->s.rabbitmq.password);

	const char *token = getenv("RELMQ_TOKEN");
	if (relmq__args_has(in->args, "--url") && token != NULL && !fits_header(token))
		return relmq__program_misuse("init: RELMQ_TOKEN may have only ASCII characters, and no comma or blank");

	int status = add_secret(in, RELMQ__INIT_PAGE_PASSWORD, "RELMQ_SERVE_PASSWORD", PASSWORD_BYTES);
	if (status == RELMQ__EXIT_OK && relmq__args_has(in->args, "--url")) {
		relmq__buf_adds(&in->contents[RELMQ__INIT_HANDLER_HEADERS], "Relmq-Token: ");
		status = add_secret(in, RELMQ__INIT_HANDLER_HEADERS, "RELMQ_TOKEN", TOKEN_BYTES);
	}

	for (relmq__init_file f = 0; status == RELMQ__EXIT_OK && f < RELMQ__INIT_SCHEMA; f++)
		if (in->contents[f].failed)
			return relmq__program_fail("out of memory");
	return status;
}
