# config.jq - what the scripts need of the programs' configuration: {vhost, ladders}. A ladder has:
#
#   queue        the work queue's name
#   order        messages are to keep their order
#   all          every consumer is to work
#   foreign      another program declares the work queue
#   partitions   their configured number; 1: none
#   handler_ms   the longest handler_timeout of the external handlers, or null. Queues share their workers, so the
#                handlers of all queues count for each.
#   patient      the consumer asks RabbitMQ 4.3 and later for a consumer timeout of 24 days
#   unacked_ms   how long the consumer may need to keep a message unacknowledged, or null

def milliseconds: (capture("^(?<n>[0-9]+)(?<unit>ms|s|m|h|d)$") // error("not a duration"))
	| (.n | tonumber) * {ms: 1, s: 1000, m: 60000, h: 3600000, d: 86400000}[.unit];

# As in the consumer, two workers count if the key is left out.
def prefetch: if (.prefetch // 0) > 0 then .prefetch
	else [([2 * (.workers // 2) * (.batch_max // 100), 2000] | min), 4 * (.queues[].concurrency // 0)] | max end;

(.publisher.ordering != "none") as $ordered
| (.consumer.queues // []) as $listed
| ($listed + ([(.sagas // [])[].queue] - [$listed[].queue] | map({queue: .}))) as $consumed
| [$consumed[] | select(.handler.kind | IN("http", "exec")) | .handler_timeout // "30s" | milliseconds] as $handlers
| ("24d" | milliseconds) as $longest
# All prefetched messages may have one key and take their whole time, after the longest pause for Retry-After.
| (if $handlers == [] then null
	else [(.consumer | prefetch) * ($handlers | add) + ("1h" | milliseconds), $longest] | min end) as $backlog
| {
	vhost: (.rabbitmq.vhost // "/"),
	ladders: ((.dlx.queues // []) | [.[].queue] as $named
	| . + [$consumed[] | select(.queue | IN($named[]) | not)] | map(
		.queue as $queue
		| (first($consumed[] | select(.queue == $queue)) // {}) as $entry
		| ($ordered and $entry != {} and $entry.consumers != "all"
			and .work_queue != "foreign") as $may
		| (($entry.on_retry // if $may then "hold_key" else "pass" end) == "hold_key") as $holds
		| {
			$queue,
			order: (($ordered or $holds or $entry.partitions > 1) and $entry.consumers != "all"),
			all: ($entry.consumers == "all"),
			foreign: (.work_queue == "foreign"),
			partitions: ($entry.partitions // 1),
			handler_ms: ($handlers | max),
			patient: $holds,
			unacked_ms: (if $holds then $longest else $backlog end)
		}))
}
