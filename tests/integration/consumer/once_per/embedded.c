/* embedded.c - a consumer whose handler runs each body as a statement, also in batches. Its argument is the file. */
#include <relmq/consumer.h>

#include <stdio.h>

static relmq_verdict run_one(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) arg;
	size_t len = 0;
	const char *sql = relmq_delivery_body(d, &len);
	return mysql_real_query(tx, sql, len) == 0 ? RELMQ_DONE : RELMQ_RETRY;
}

static relmq_verdict run_batch(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg)
{
	relmq_verdict verdict = RELMQ_DONE;
	for (size_t i = 0; i < n && verdict == RELMQ_DONE; i++)
		verdict = run_one(ds[i], tx, arg);
	return verdict;
}

int main(int argc, char **argv)
{
	relmq_consumer *consumer = NULL;
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_consumer_opts opts = RELMQ_CONSUMER_OPTS_INIT;
	opts.config_file = argv[argc - 1];

	relmq_code code = relmq_consumer_open(&consumer, &opts, &err);
	if (code == RELMQ_OK)
		code = relmq_consumer_handle_batch(consumer, "orders", run_one, run_batch, NULL, &err);
	if (code == RELMQ_OK)
		code = relmq_consumer_run(consumer, &err);

	if (code != RELMQ_OK)
		(void) fprintf(stderr, "%s\n", err.text);
	relmq_consumer_close(consumer);
	return code != RELMQ_OK;
}
