/* db/client.c - finds the client library that has made a MYSQL, and compares it with the library of relmq's build. */
#include "db/client.h"

#include <dlfcn.h>
#include <link.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>

#include "base/error.h"
#include "base/fit.h"

/* In this file a version is a number as mysql_get_client_version() returns it, such as 80402; 0 is unknown. */
#ifdef MARIADB_PACKAGE_VERSION_ID
static const unsigned long built_for = MARIADB_PACKAGE_VERSION_ID;
#else
static const unsigned long built_for = MYSQL_VERSION_ID;
#endif

enum {
	NAME_SIZE = 64,
	/* In the other client library, MYSQL.charset lies 2 pointers away on 64-bit systems, and 3 on 32-bit ones. */
	CHARSET_SHIFT_MAX = 3
};

/* --- versions ---------------------------------------------------------------------- */

/* libmariadb reports its own version, 3.x. Its older releases report that of the server, 10.x. */
static bool is_mariadb(unsigned long version)
{
	return version / 10000 == 3 || version / 10000 == 10;
}

/* Can the functions of the library `called` work on a MYSQL that the library `made_by` has made? A MYSQL sends its
 * statements through code of its own library, so the two must agree on their private structs too. */
static bool can_use(unsigned long called, unsigned long made_by, relmq__client_use use)
{
	if (is_mariadb(called) || is_mariadb(made_by))
		return is_mariadb(called) && is_mariadb(made_by);
	if (called < 80000 || made_by < 80000)
		return called / 100 == made_by / 100;
	/* libmysqlclient 8.4 crashes on a statement that 8.0 has prepared. The opposite works. */
	return use == RELMQ__CLIENT_TEXT || called / 100 > 800 || made_by / 100 == 800;
}

static const char *name_of(unsigned long version, char name[NAME_SIZE])
{
	(void) snprintf(name, NAME_SIZE, "%s %lu.%lu.%lu", is_mariadb(version) ? "libmariadb" : "libmysqlclient",
	    version / 10000, version / 100 % 100, version % 100);
	return name;
}

/* --- loaded files ------------------------------------------------------------------ */

typedef struct search {
	uintptr_t address;
	const char *file;
} search;

static int search_file(struct dl_phdr_info *info, size_t size, void *arg)
{
	static const char program[] = ""; /* as glibc names it; musl gives a path, for which dlopen() finds nothing */
	search *s = arg;
	(void) size;

	for (size_t i = 0; i < info->dlpi_phnum; i++) {
		const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
		if (segment->p_type == PT_LOAD && s->address - (info->dlpi_addr + segment->p_vaddr) < segment->p_memsz)
			s->file = (uintptr_t) info->dlpi_phdr == getauxval(AT_PHDR) ? program : info->dlpi_name;
	}
	return s->file != NULL;
}

/* Returns the path of the loaded file that holds `address`: "" for the program, NULL for the heap or a mere number.
 * One file always gives the same pointer. dladdr() is much slower, because it also searches the file's symbols. */
static const char *file_at(uintptr_t address)
{
	search s = { address, NULL };
	if (address != 0)
		(void) dl_iterate_phdr(search_file, &s);
	return s.file;
}

/* Asks the first client library that dlsym() finds in `scope` for its version. If `file` is given, only a library in
 * that file counts. */
static unsigned long version_in(void *scope, const char *file)
{
	unsigned long (*ask)(void) = NULL;
	void *symbol = dlsym(scope, "mysql_get_client_version");
	if (symbol == NULL || (file != NULL && file_at((uintptr_t) symbol) != file))
		return 0;
	memcpy(&ask, &symbol, sizeof(ask)); /* ISO C has no cast to a function pointer */
	return ask();
}

static unsigned long version_of(const char *file)
{
	if (file == file_at((uintptr_t) mysql_get_client_info())) /* the library that relmq's calls go to */
		return mysql_get_client_version();

	void *object = dlopen(file[0] != '\0' ? file : NULL, RTLD_LAZY | RTLD_NOLOAD);
	if (object == NULL)
		return 0;

	unsigned long version = version_in(object, file);
	(void) dlclose(object);
	return version;
}

/* --- the checks -------------------------------------------------------------------- */

/* From mysql_init() on, MYSQL.charset points to static data of the library that has made the MYSQL, and the members
 * around it point to the heap. Returns the file that the word `shift` pointers from relmq's `charset` points into. */
static const char *maker_at(const MYSQL *mysql, ptrdiff_t shift)
{
	uintptr_t word;
	const char *charset = (const char *) mysql + offsetof(MYSQL, charset);
	memcpy(&word, charset + shift * (ptrdiff_t) sizeof(word), sizeof(word));
	return file_at(word);
}

static relmq_code refuse(const char *subject, unsigned long version, const char *file, relmq__error *err)
{
	char used[NAME_SIZE], wanted[NAME_SIZE];
	const char *slash = strrchr(file, '/'), *name = slash != NULL ? slash + 1 : file;
	if (version != 0)
		(void) name_of(version, used);
	else /* a static client library whose symbols are hidden */
		(void) relmq__fit_text(
		    used, sizeof(used), "the client library inside %s", file[0] != '\0' ? name : "itself");

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "%s: the program uses %s, but relmq was built for %s: build both with the same library (see RELMQ_MYSQL)",
	    subject, used, name_of(built_for, wanted));
}

relmq_code relmq__client_check(const MYSQL *mysql, relmq__client_use use, const char *subject, relmq__error *err)
{
	const char *maker = maker_at(mysql, 0);
	if (maker != NULL) { /* the layout is as relmq expects, but relmq's calls may go to another library */
		unsigned long made_by = version_of(maker), called = mysql_get_client_version();
		if (made_by == 0 || can_use(called, made_by, use))
			return RELMQ_OK;
		return refuse(subject, can_use(built_for, made_by, use) ? called : made_by, maker, err);
	}

	for (ptrdiff_t shift = -CHARSET_SHIFT_MAX; maker == NULL && shift <= CHARSET_SHIFT_MAX; shift++)
		maker = maker_at(mysql, shift);
	return maker != NULL ? refuse(subject, version_of(maker), maker, err) : RELMQ_OK;
}

relmq_code relmq__client_check_handler(void *scope, relmq__error *err)
{
	char linked[NAME_SIZE], own[NAME_SIZE];
	unsigned long version = version_in(scope, NULL), called = mysql_get_client_version();
	if (version == 0 || can_use(version, called, RELMQ__CLIENT_PREPARED))
		return RELMQ_OK;

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "the handler is linked with %s, but its `tx` is from %s, so it would crash: build both with the same library"
	    " (see RELMQ_MYSQL)",
	    name_of(version, linked), name_of(called, own));
}
