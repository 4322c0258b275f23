/* admin/broker/verify/partitions.c - tells a work queue's partitions from a user's queues of the same names, which must
 * not come under the work queue's policy. */
#include <string.h>

#include "admin/broker/verify/verify.h"

int64_t relmq__listed_partition(const relmq__dlx_queue *q, const json_t *queue)
{
	char parking[RELMQ__QUEUE_NAME_SIZE];
	const json_t *arguments = json_object_get(queue, "arguments");

	relmq__ladder_parked_name(parking, q->queue);
	if (strcmp(relmq__member_text(arguments, "x-dead-letter-routing-key"), parking) != 0)
		return -1;
	if (json_integer_value(json_object_get(arguments, "x-max-length")) != RELMQ__PARTITION_LENGTH)
		return -1;
	return relmq__partition_number(relmq__member_text(queue, "name"), q->queue);
}

void relmq__verify_partition_names(const relmq__verifier *v, const relmq__dlx_queue *q, const json_t *listed)
{
	for (size_t i = 0; q->partitions > 1 && i < json_array_size(listed); i++) {
		const json_t *queue = json_array_get(listed, i);
		const char *name = relmq__member_text(queue, "name");
		if (relmq__partition_number(name, q->queue) >= 0 && relmq__listed_partition(q, queue) < 0)
			relmq__verifier_found(v, RELMQ__FLAW_OTHER, RELMQ__NO_PARTITION, name);
	}
}
