/* program/manual/manual.c - answers the calls of the build and the shells; every other call goes to the program. */
#include "program/manual/manual.h"

#include <string.h>

int relmq__manual_main(const relmq__program *p, int argc, char **argv)
{
	static relmq__program built;
	bool ok = true;
	built = *p;
#ifdef RELMQ_DEFAULT_CONFIG
	built.default_config = RELMQ_DEFAULT_CONFIG;
#endif

	if (argc == 2 && strcmp(argv[1], "--man-page") == 0)
		relmq__manual_page(&built);
	else if (argc == 2 && strcmp(argv[1], "--man-page-config") == 0)
		ok = relmq__manual_config_page(&built);
	else if (argc > 2 && strcmp(argv[1], "--complete") == 0)
		relmq__manual_complete(&built, argc - 1, argv + 1);
	else
		return relmq__program_main(&built, argc, argv);

	if (!ok)
		return RELMQ__EXIT_FAILED;
	if (fflush(stdout) != 0)
		return RELMQ__EXIT_FAILED;
	return ferror(stdout) ? RELMQ__EXIT_FAILED : RELMQ__EXIT_OK;
}
