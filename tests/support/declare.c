/* support/declare.c - relmq-test-declare: calls relmq_declare() for the file of --config or RELMQ_CONFIG. It gives a
 * test the queues and nothing else that `relmq setup` makes: no table, row or policy. */
#include <stdio.h>
#include <stdlib.h>

#include <relmq/setup.h>

int main(int argc, char **argv)
{
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_setup_opts opts = RELMQ_SETUP_OPTS_INIT;
	opts.config_file = argc == 3 ? argv[2] : getenv("RELMQ_CONFIG");

	if (relmq_declare(&opts, &err) == RELMQ_OK)
		return 0;
	(void) fprintf(stderr, "%s\n", err.text);
	return 1;
}
