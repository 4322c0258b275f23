# migrate.jq - the state of a queue that is to be replaced, as one JSON object. Follows policy.jq.
# migrate-to-quorum.sh passes in $queue, $waiting (the queue for moved messages), $publishers, $consumers ("one", "all"
# or ""), and $note and $shovel, the names of the script's parameters in the broker.
#
#   partitions the queue has some
#   old        the queue that is to be replaced exists
#   type       null: there is none        messages, consumers
#   unknown    {name, unknown (why)} of the queue and of $waiting, if their counts cannot be believed
#   waiting    messages in $waiting; null: there is no such queue
#   feeders    queues whose dead letters reach $queue and could be lost: those that wait for no confirm.
#              If $queue has consumers, all such queues count: the broker takes a queue with only unacked
#              messages for empty, and deletes these messages with the queue. So they do for a quorum queue,
#              which the broker deletes whatever it holds
#   dropped    arguments that the new queue will not have
#   shut       accounts that may not write
#   noted      what a run before this one wrote down, or null; fresh: what is to be written down
#   moving     from where the shovel takes messages, or null
#   anew       the new queue with its bindings and policies, as import_definitions takes it

# The parameter is JSON inside a string, because versions differ in how they print an object.
def open: if type == "string" then fromjson | open else . end;

# The arguments that `relmq setup` gives to a new queue.
def new_arguments:
	{"x-queue-type": "quorum"}
	+ if $queue | endswith(".parked") then
			(if $have >= 4000 then {"x-delivery-limit": -1} else {} end)
		else
			policy("work"; $queue) | .arguments + (.definition
				| with_entries(select(.key | startswith("dead-letter-") or . == "overflow") | .key |= "x-" + .))
		end;

def with_consumers($consumers): if $consumers == "all" then del(."x-single-active-consumer")
	elif $consumers == "one" then ."x-single-active-consumer" = true else . end;

(find($queue) // {}) as $old
| (first($broker.global_parameters[]? | select(.name == $note) | .value | open) // null) as $noted
| {rights: ($broker.permissions | in_vhost | map(select(.user | IN($publishers[])))),
	bindings: ($bindings
		| map(select(.destination == $queue and .destination_type == "queue" and .source != ""))),
	$consumers,
	# A quorum queue keeps its other arguments, and its policies.
	arguments: (if $old.type == "quorum" then $old | arguments + {"x-queue-type": "quorum"} else null end)} as $fresh
| ($noted // $fresh) as {arguments: $kept, $consumers}
| {
	old: ($old.type == "classic" or ($old.type == "quorum" and ($consumers | IN("one", "all"))
		and ($old | arguments."x-single-active-consumer" == true) != ($consumers == "one"))),
	partitions: has_partitions($queue),
	name: $queue, type: $old.type, messages: ($old.messages // 0), consumers: ($old.consumers // 0),
	waiting: ((find($waiting) | .messages // "") // null),
	unknown: [find($queue, $waiting) | select(.unknown) | {name, unknown}],
	feeders: [$queues[]
		| select(.name != $queue and ([leads_to] | index([$queue])))
		| select(($old.consumers // 0) > 0 or $old.type == "quorum" or .type != "quorum"
			or effective("dead-letter-strategy") != "at-least-once" or effective("overflow") != "reject-publish")
		| {name, type, messages, unknown}],
	dropped: ($old | if $kept then {} else arguments | del(."x-queue-type", ."x-single-active-consumer") end),
	shut: ($broker.permissions | in_vhost | map(select(.write == "^$") | .user)),
	$noted, $fresh,
	moving: (first($broker.parameters | in_vhost[] | select(.component == "shovel" and .name == $shovel)
		| .value | table | ."src-queue") // null),
	anew: {
		queues: [{name: $queue, vhost: $vhost, durable: true, auto_delete: false,
			arguments: ($kept // new_arguments | with_consumers($consumers))}],
		bindings: ($noted // $fresh).bindings,
		policies: [select($kept == null)
			| wanted_policies($queue | rtrimstr(".parked"); {}; $queue) | select(.classic == null) | .policy]
	}
}
