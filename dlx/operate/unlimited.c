/* dlx/operate/unlimited.c - reads the queue's entry. RabbitMQ 4.0 gives a policy's keys only with the statistics. */
#include "dlx/operate/unlimited.h"

#include "base/clock.h"
#include "dlx/operate/operate.h"
#include "http/management.h"
#include "records/queues/ladder_names.h"

bool relmq__parking_is_listed_unlimited(const relmq__rabbitmq_settings *broker, const char *queue)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__management api;
	relmq__error unread;
	json_t *entry = NULL;
	if (broker->management_url[0] == '\0')
		return false;

	relmq__ladder_parked_name(name, queue);
	const relmq__management_request request = { "queues", broker->vhost, .name = name };
	relmq__management_open(&api, broker, relmq__now_ms() + broker->connect_timeout_ms);
	(void) relmq__management_ask(&api, request, &entry, &unread);
	relmq__management_close(&api);

	const json_t *limit = json_object_get(json_object_get(entry, "effective_policy_definition"), "delivery-limit");
	if (limit == NULL)
		limit = json_object_get(json_object_get(entry, "arguments"), "x-delivery-limit");
	bool unlimited = json_integer_value(limit) < 0;
	json_decref(entry);
	return unlimited;
}

relmq_code relmq__walk_unless_limited(relmq__walk *w, relmq__error *err)
{
	const relmq__walk fresh = *w;

	w->limit = RELMQ__LIMIT_REFUSE;
	relmq_code code = relmq__walk_run(w, err);
	if (code == RELMQ_OK || err->native != RELMQ__PARKING_LIMITED ||
	    !relmq__parking_is_listed_unlimited(w->settings, w->queue))
		return code;

	*w = fresh;
	w->limit = RELMQ__LIMIT_IGNORE;
	return relmq__walk_run(w, err);
}
