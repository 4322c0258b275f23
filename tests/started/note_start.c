/* started/note_start.c - a preloaded library that appends the path of each starting program to the file that the
 * variable STARTED_LOG names. check.py reads that file. A program whose environment was cleared is not noted. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <unistd.h>

/* One write for each line, so that the lines of two processes do not mix. */
static void append_line(int fd, const char *text)
{
	struct iovec parts[] = { { (void *) text, strlen(text) }, { "\n", 1 } };
	(void) !writev(fd, parts, 2);
}

/* glibc gives a constructor the arguments of main(). For a script, argv[0] is the interpreter. */
__attribute__((constructor)) static void note_start(int argc, char **argv)
{
	const char *started = (const char *) getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
	const char *log = getenv("STARTED_LOG");
	struct rlimit size; /* under a test's limit on files, a write to the long log would kill the program */
	if (getrlimit(RLIMIT_FSIZE, &size) != 0 || size.rlim_cur != RLIM_INFINITY)
		return;
	int fd = log != NULL ? open(log, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
	if (fd < 0)
		return;
	if (started != NULL)
		append_line(fd, started);
	if (argc > 0 && argv[0][0] == '/' && (started == NULL || strcmp(argv[0], started) != 0))
		append_line(fd, argv[0]);
	(void) close(fd);
}
