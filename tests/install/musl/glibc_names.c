/* glibc_names.c - the functions of glibc that Debian's libmariadb, librabbitmq, OpenSSL, jansson and zlib call, and
 * that musl lacks. With these, musl loads those libraries. The __*_chk() functions leave their checks out. */
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PLAIN(declaration, call) \
	declaration              \
	{                        \
		return call;     \
	}
#define VARIADIC(declaration, last, call) \
	declaration                       \
	{                                 \
		va_list rest;             \
		va_start(rest, last);     \
		int result = call;        \
		va_end(rest);             \
		return result;            \
	}
#define NOT_CALLED(name) \
	void name(void)  \
	{                \
		abort(); \
	}

PLAIN(long __fdelt_chk(long fd), fd / (8 * (long) sizeof(long)))
PLAIN(long __isoc23_strtol(const char *text, char **end, int base), strtol(text, end, base))
PLAIN(long long __isoc23_strtoll(const char *text, char **end, int base), strtoll(text, end, base))
PLAIN(void *__memcpy_chk(void *to, const void *from, size_t n), memcpy(to, from, n))
PLAIN(void *__memset_chk(void *to, int byte, size_t n), memset(to, byte, n))
PLAIN(char *__strcat_chk(char *to, const char *from), strcat(to, from))
PLAIN(char *__strcpy_chk(char *to, const char *from), strcpy(to, from))
PLAIN(char *__strncpy_chk(char *to, const char *from, size_t n), strncpy(to, from, n))
PLAIN(int __vfprintf_chk(FILE *to, int flag, const char *f, va_list rest), vfprintf(to, f, rest))
PLAIN(int __vsnprintf_chk(char *to, size_t n, int flag, size_t room, const char *f, va_list rest),
    vsnprintf(to, n, f, rest))

VARIADIC(int __fprintf_chk(FILE *to, int flag, const char *f, ...), f, vfprintf(to, f, rest))
VARIADIC(
    int __snprintf_chk(char *to, size_t n, int flag, size_t room, const char *f, ...), f, vsnprintf(to, n, f, rest))
VARIADIC(int __sprintf_chk(char *to, int flag, size_t room, const char *f, ...), f, vsprintf(to, f, rest))
VARIADIC(int fcntl64(int fd, int command, ...), command, fcntl(fd, command, va_arg(rest, long)))

NOT_CALLED(__syslog_chk)
NOT_CALLED(getcontext)
NOT_CALLED(makecontext)
NOT_CALLED(setcontext)
NOT_CALLED(swapcontext)
