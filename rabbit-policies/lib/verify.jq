# verify.jq - the findings of verify.sh. The first line says "right", "different" or "unknown"; the other lines are for
# people. Follows policy.jq.

def release: [scan("[0-9]+") | tonumber][0:3];

# Faults of RabbitMQ 4.3 that work queues and parking queues meet, by the release notes of 4.3.1 and 4.3.3.
def faults: release as $release
	| ([1, "may send the commands of at-least-once dead-lettering to the wrong member of a work queue"],
		[1, "may crash a quorum queue that recovers from an unclean shutdown"],
		[1, "may crash a quorum queue that is given a negative priority"],
		[1, "may take a virtual host for deleted when the metadata store fails to answer"],
		[3, "may lose what a quorum queue has confirmed when its leader changes"],
		[3, "may stop dead-lettering for good after changes of a queue's members, so that it parks nothing"])
	| select($release >= [4, 3, 0] and $release < [4, 3, .[0]]) | .[1];

# With the flag stream_queue off (a node upgraded from 3.8) the broker accepts the policy, but still dead-letters at
# most once. From 4.0 on the flag is always on.
def broker_differs:
	($cluster.feature_flags // [] | .[] | select($have < 4000 and .name == "stream_queue" and .state != "enabled")
		| "broker: feature flag stream_queue: \(.state), must be enabled for dead-letter-strategy at-least-once"),
	([$cluster.versions[].rabbitmq_version] | unique[] | "broker: version: \(.) \(faults), must be 4.3.3 or later");

# ------------------------------------------------------------------- dead letters

# The broker reports this fallback only in its log.
def falls_back:
	(effective("overflow") // "drop-head") as $overflow
	| select(effective("dead-letter-strategy") == "at-least-once" and $overflow != "reject-publish")
	| "dead-letter-strategy: at-least-once falls back to at-most-once without a word, because overflow is \($overflow)";

# Finds a path of dead letters from a queue back to itself. `from` maps each reached queue to the queue before it.
def cycle: .name as $start
	| {from: {}, todo: [$start], end: null}
	| until(.end != null or (.todo | length) == 0;
		.todo[0] as $at | .todo |= .[1:]
		| reduce ([find($at) | leads_to] | unique[]) as $next (.;
			if $next == $start then .end = $at
			elif .from | has($next) then .
			else .from[$next] = $at | .todo += [$next] end))
	| select(.end != null) | .from as $from
	| [.end | recurse(if . == $start then empty else $from[.] end)] | reverse + [$start]
	| "dead letters: go round (\(join(" -> "))): the broker drops what comes round without having been rejected";

# -------------------------------------------------------------------- differences

def reason: if . == null or . == "" then "" else "; else \(.)" end;

def policy_differs($spec): applied as $policy
	| if $policy == null then "policy: none applies, must be \($spec.name | tojson) (apply.sh sets it)"
		elif $policy.name != $spec.name then
			"policy: \($policy.name | tojson) (priority \($policy.priority)) applies and hides \($spec.name | tojson)"
		else empty end,
	(select($policy != null) | rivals($policy)
		| "policy: \(.name | tojson) fits too and has the same priority (\(.priority)):"
			+ " which one applies is chance; give it another");

def keys_differ($spec): . as $queue | arguments as $arguments
	| $spec.definition | to_entries[] | . as {$key, $value}
	| ($queue | effective($key)) as $found
	| select($found != $value)
	| ($spec.because[$key] | reason) as $reason
	| if $found != null and $found == $arguments["x-" + $key] then
			"\($key): argument x-\($key) is \($found | tojson) and overrides the policy,"
				+ " must be \($value | tojson) or not given (declare the queue anew)\($reason)"
		else "\($key): \(if $found == null then "not set" else $found | tojson end),"
			+ " must be \($value | tojson)\($reason)" end;

def arguments_differ($spec; $ladder): arguments as $arguments
	| $spec.arguments | to_entries[] | . as {$key, $value}
	| select($ladder.order or ($spec.ordering | index([$key]) | not))
	| select($arguments[$key] != $value)
	| "\($key): \(if $arguments | has($key) then $arguments[$key] | tojson else "not given" end),"
		+ " must be \($value | tojson)"
		+ " (an argument: declare the queue anew)\($spec.because[$key] | reason)";

def forbidden($spec): in_force as $force | arguments as $arguments
	| $spec.forbidden | to_entries[] | . as {$key, value: $why}
	| (select($force | has($key)) | "\($key): \($force[$key] | tojson) by policy, must not be set: \($why)"),
	  (select($arguments | has("x-" + $key))
		| "\($key): argument x-\($key) is \($arguments["x-" + $key] | tojson), must not be given: \($why)");

# A queue that was declared before its cluster was whole.
def too_few_members: ([$nodes, 3] | min) as $wanted
	| (.members // [] | length) as $have
	| select($have < $wanted)
	| "members: \($have), must be \($wanted): `rabbitmq-queues grow NODE all` adds one on that node";

def is_consumed($ladder): .name == $ladder.queue or is_partition_of($ladder.queue);

def sharing_differs($ladder):
	select(.name == $ladder.queue and $ladder.all and arguments."x-single-active-consumer")
	| "x-single-active-consumer: true, must not be given for \"consumers\": \"all\""
		+ " (migrate-to-quorum.sh --consumers all); else one consumer works and the others stand by";

def duration: . as $ms
	| first((["d", 86400000], ["h", 3600000], ["m", 60000], ["s", 1000], ["ms", 1])
		| select($ms / .[1] | . == floor) | "\($ms / .[1])\(.[0])");

# Before 3.12 only the nodes have a consumer timeout. Later the queue's own comes first, and from 4.3 on the consumer's.
def timeout_differs($ladder):
	select(is_consumed($ladder) and $ladder.handler_ms != null and ($ladder.patient and $have >= 4003 | not))
	| (if $have >= 3012 then effective("consumer-timeout") else null end) as $own
	| ($own // node_timeout) as $found
	| select($found != null and $found <= $ladder.handler_ms)
	| (if $have < 3012 then "raise consumer_timeout in rabbitmq.conf"
		elif $found == arguments."x-consumer-timeout" then "argument x-consumer-timeout: declare the queue anew"
		else "apply.sh sets it, with --config or --consumer-timeout" end) as $remedy
	| "consumer-timeout: \($found | duration),"
		+ " must be longer than the longest handler, \($ladder.handler_ms | duration)"
		+ " (\($remedy)); else a message is delivered again while its handler runs";

def differs($spec; $ladder): .name as $name
	| if .type != "quorum" then "type: \(.type), must be quorum (migrate-to-quorum.sh)"
		elif .unknown then arguments_differ($spec; $ladder)
		else policy_differs($spec), (select(applied != null) | keys_differ($spec)), arguments_differ($spec; $ladder),
			forbidden($spec), falls_back, too_few_members,
			timeout_differs($ladder), sharing_differs($ladder)
		end
	| "\($name): \(.)";

# The owner of a foreign queue chooses its arguments, members and operator policy. relmq's policy is verified only
# where it belongs.
def foreign_differs($ladder): policy("work"; $ladder.queue) as $spec | owners($ladder) as $owners
	| if $owners == "dead letters" and any($policies[]; .name == $spec.name) then
			"\(.name): policy: \($spec.name | tojson) changes the queue's own dead letters, must be removed"
		elif $owners != null and ($owners != "policy" or all($policies[]; .name != $spec.name)) then empty
		else .arguments = {} | .members = [range(3)] | .effective_policy_definition = (applied.definition // {})
			| differs($spec + {arguments: {}}; $ladder + {all: false})
		end;

def queue_differs($ladder): $ladder.queue as $queue
	| ([$queue, $queue + ".parked", "\($queue).p\(range($ladder.partitions | select(. > 1)))"]
		- ($queues | map(.name))
		| .[] | "\(.): queue: missing (relmq setup declares it)"),
	strangers($queue),
	($queues[]
		| if .name == $queue and $ladder.foreign then foreign_differs($ladder)
			elif .name == $queue then differs(policy("work"; $queue); $ladder), (cycle | "\($queue): \(.)")
			elif .name == $queue + ".parked" then differs(policy("parked"; $queue); $ladder)
			elif is_partition_of($queue) then differs(policy("work"; $queue); $ladder + {order: true})
			else empty end);

def not_known:
	(select($have < 4000 and all($cluster.feature_flags[]?; .name? != "stream_queue"))
		| "broker: feature flag stream_queue: not known, the broker does not list it"),
	($ladders[].queue as $queue | $queues[]
		| select(.unknown)
		| select(is_partition_of($queue) or (.name | IN($queue, $queue + ".parked")))
		| "\(.name): not known: \(.unknown); verify again when its nodes are back");

[not_known] as $unknown
| [broker_differs, queue_differs($ladders[])]
| if length > 0 then "different", .[], $unknown[]
	elif $unknown != [] then "unknown", $unknown[]
	else "right", ($ladders[].queue | . as $queue
		| ([$queues[] | select(is_partition_of($queue))]
			| if . == [] then "" else "\(length) partitions and " end) as $parts
		| "OK: \(.) with \($parts)its parking queue") end
