/* admin/show/page/relays.c - the outbox and the live relays. */
#include "admin/show/page/chart.h"
#include "admin/show/page/parts.h"
#include "admin/show/page/view.h"

static void write_outbox(relmq__buf *out, const relmq__view *view, const relmq__period *p)
{
	static const relmq__chart ready = { "Pending", offsetof(relmq__minute, ready), relmq__label_count };
	static const relmq__chart sent = { "Sent / min", offsetof(relmq__minute, done), relmq__label_count };
	static const relmq__chart oldest = { "Longest wait", offsetof(relmq__minute, latency_ms), relmq__label_span };
	static const relmq__chart failed = { "Failed", offsetof(relmq__minute, parked), relmq__label_count };

	const relmq__time_series *recent = relmq__chart_series(view, "");
	const relmq__time_series *series = p->series != NULL ? p->series : recent;
	const relmq__minute now = relmq__figures_of_outbox(view->snapshot);

	RELMQ__HTML(out, "<div class='card charts four'>\n");
	relmq__chart_write(out, &ready, series, now.ready);
	relmq__chart_write(out, &sent, series, relmq__chart_newest(&sent, recent));
	relmq__chart_write(out, &oldest, series, now.latency_ms);
	relmq__chart_write(out, &failed, series, now.parked);
	RELMQ__HTML(out, "</div>\n");
}

static void write_relay(relmq__buf *out, const relmq__snapshot *s, const relmq__seen_relay *relay)
{
	const relmq__bottleneck_text ordering = relmq__ordering_say(s, relay);
	const int64_t broker_up = relmq__seen_relay_number(relay, "stats", "broker_up");
	json_t *dropped = json_object_get(relay->report, "dropped");

	RELMQ__HTML(out, "<li><div class='head'><h3>%.*s</h3>", (int) relay->owner.len, relay->owner.text);
	if (broker_up == 0)
		RELMQ__HTML(out, "<small class='tone stop'>%s</small>",
		    json_is_true(json_object_get(relay->report, "without_broker"))
		        ? "no database session for the queues"
		        : "not connected to the broker");
	else if (relmq__seen_relay_number(relay, "stats", "blocked") == 1)
		RELMQ__HTML(out, "<small class='tone stop'>blocked by the broker</small>");
	else
		RELMQ__HTML(out, "<small>%s</small>", broker_up < 0 ? "no report yet" : "connected");

	RELMQ__HTML(out, "</div><p class='quiet'>%s shard%s · %s in flight · %s confirmed since its start",
	    relmq__label_count(relay->shards).text, relay->shards == 1 ? "" : "s",
	    relmq__label_count(relmq__seen_relay_number(relay, "stats", "in_flight")).text,
	    relmq__label_count(relmq__seen_relay_number(relay, "stats", "confirmed")).text);
	for (void *at = json_object_iter(dropped); at != NULL; at = json_object_iter_next(dropped, at))
		RELMQ__HTML(out, " · %s dropped: %s",
		    relmq__label_count(json_integer_value(json_object_iter_value(at))).text, json_object_iter_key(at));
	if (ordering.text[0] != '\0')
		RELMQ__HTML(out, " · %s", ordering.text);

	RELMQ__HTML(out, "</p></li>\n");
}

void relmq__page_relays(relmq__buf *out, const relmq__view *view, const relmq__period *p)
{
	const relmq__seen_relays *relays = &view->snapshot->relays;

	RELMQ__HTML(out, "<section id='relays'>");
	relmq__page_ranges(out, view, "Outbox and relays", NULL, p);
	write_outbox(out, view, p);

	if (!relays->part.known) {
		relmq__page_not_known(out, relays->part.why);
	} else if (relays->count == 0) {
		RELMQ__HTML(
		    out, "<p class='quiet'>No relay is running. <code>relmq-publisher</code> starts one.</p>\n");
	} else {
		RELMQ__HTML(out, "<ul class='card rows'>\n");
		for (size_t i = 0; i < relays->count; i++)
			write_relay(out, view->snapshot, &relays->items[i]);
		RELMQ__HTML(out, "</ul>\n");
	}

	RELMQ__HTML(out, "</section>\n");
}
