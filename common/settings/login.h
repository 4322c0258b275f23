/* settings/login.h - the passwords to try at one login.
 *
 * A password's file may be rewritten while a program runs, before or after the server learns the new password. So a
 * login tries what the file holds now, and after a refusal the last password that has worked, and that of the start.
 * Each is tried as it is, and then without white space at its ends. Loaded settings never change. */
#ifndef RELMQ_SETTINGS_LOGIN_H
#define RELMQ_SETTINGS_LOGIN_H

#include "base/error.h"
#include "settings/values.h"

enum { RELMQ__PASSWORD_MAX = 64 << 10 };

typedef struct relmq__login {
	const char *password; /* the password to try */
	const char *loaded;
	const char *section; /* "mysql" or "rabbitmq" */
	const char *user;
	char *read;       /* the password that was read later; NULL: it is `loaded` */
	char *trimmed;    /* NULL: `password` is as it was given */
	bool is_older;    /* the file's present password was refused, and `password` is an older one */
	uint64_t id;      /* relmq__secret_id() */
	char remark[400]; /* to follow the user's name in an error: "", or what is odd about the password */
} relmq__login;

/** Reads the password's file again, by the rule of settings/renewed.h. */
void relmq__login_mysql(relmq__login *l, const relmq__mysql_settings *s);
void relmq__login_rabbitmq(relmq__login *l, const relmq__rabbitmq_settings *s);
/** Moves to the next password after a refused login. False: there is no other password. */
bool relmq__login_next(relmq__login *l);
/** Remembers the password, and notes or ends the fallback to an older one. */
void relmq__login_note_success(const relmq__login *l);
/** Notes the fallback of a process that has open sessions, but no password that works. */
void relmq__login_note_refusal(const relmq__login *l);
/** For a new login: is its password the last one that the server has accepted, or still that of the start? */
bool relmq__login_has_worked(const relmq__login *l);
/** Wipes and frees the passwords that the login has read. */
void relmq__login_end(relmq__login *l);

/** Notes a password in base/redact.h, as each login does. */
void relmq__login_note_mysql(const relmq__mysql_settings *s, const char *password);
void relmq__login_note_rabbitmq(const relmq__rabbitmq_settings *s, const char *password);
/** After a failed login: if the client certificate is out of date, says so at the start of the error's text. Servers
 *  only hang up over that. `section` is that of the key `tls`. */
void relmq__login_blame_certificate(const relmq__tls_settings *t, const char *section, relmq__error *err);

#endif
