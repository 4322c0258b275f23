/* rig.c - writes each consumer's configuration just before its start. */
#include "rig.h"

#include <stdio.h>
#include <stdlib.h>

enum { MOST = 8 }; /* partitions in a test */

setup base;
bool has_retries;

void rig_open(void)
{
	open_env();
}

void rig_close(void)
{
	for (int i = 0; i < MOST; i++)
		if (env_ready(&e, partition(i)) >= 0)
			env_delete_queue(&e, partition(i));
	close_env();
}

proc start(int partitions, const char *fail)
{
	char section[256], queue[256], key[32] = "", points[256];
	setup s = base;
	if (partitions != 0)
		(void) snprintf(key, sizeof(key), "\"partitions\":%d,", partitions);
	(void) snprintf(
	    section, sizeof(section), "%s\"report_interval\":\"100ms\"", base.consumer != NULL ? base.consumer : "");
	(void) snprintf(queue, sizeof(queue), "%s%s\"max_attempts\":3", base.queue != NULL ? base.queue : "", key);
	s.consumer = section;
	s.queue = queue;
	consumer_config(&e, &s);

	/* The table takes no rows, so that a pause of the plugin leaves the backlog in the broker. */
	(void) snprintf(
	    points, sizeof(points), "%s%sdefer.rows_max=0", fail != NULL ? fail : "", fail != NULL ? "," : "");
	proc p = consumer_start(&e, has_retries ? fail : points);
	consumer_consumes(&p);
	return p;
}

void declare(void)
{
	char *output;
	cr_assert_eq(env_run(&e, &output, DECLARE, NULL), 0, "%s", output);
	free(output);
}

bool layout_is(int count, int wanted)
{
	return env_number(&e, "SELECT COUNT(*) FROM relmq_layout WHERE partitions = %d AND wanted = %d", count, wanted);
}

const char *partition(int number)
{
	static char name[128];
	(void) snprintf(name, sizeof(name), "%s.p%d", e.queue, number);
	return name;
}

int64_t reports(const proc *p, const char *list)
{
	return env_number(&e,
	    "SELECT COALESCE(MAX(JSON_LENGTH(report, '$.partitions.%s')), -1) FROM relmq_consumer"
	    " WHERE JSON_EXTRACT(report, '$.pid') = %d",
	    list, (int) p->pid);
}

proc start_with_all(int partitions, const char *fail)
{
	proc p = start(partitions, fail);
	EVENTUALLY(SOON_MS, layout_is(partitions, partitions) && reports(&p, "subscribed") >= partitions);
	return p;
}

void end_the_pause(void)
{
	env_sql(&e, "CREATE TABLE late (n INT)");
}

void all_done(int count)
{
	EVENTUALLY(SOON_MS, effects(&e) >= count);
	effects_are(&e, 0, count);
	effects_in_order(&e);
}

int64_t ready_in_partitions(int count)
{
	int64_t sum = 0;
	for (int i = 0; i < count; i++)
		sum += env_ready(&e, partition(i));
	return sum;
}
