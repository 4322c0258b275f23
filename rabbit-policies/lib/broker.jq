# broker.jq - works out for the queues of $vhost which policy applies, which keys are in force, and where dead letters
# go. `evaluate` in common.sh joins this file, policy.jq and the file of a script, and passes in:
#
#   $version, $nodes   the oldest node's version, and how many nodes count
#   $ladders           the work queues that were named, as in the plan that README.md describes
#   $node_timeout      consumer_timeout of the nodes: milliseconds, "none", or null if it was not asked for
#   $cluster, $definitions, $queues     cluster_status, export_definitions, list_queues
#   $kinds             work.json, parked.json

# rabbitmqctl prints some tables as lists: of name and value, or of name, type and value.
def table: if type == "array" then map({key: .[0], value: .[-1]}) | from_entries
	elif type == "object" then . else {} end;
def in_vhost: . // [] | map(select(.vhost == $vhost));

# Why a row of list_queues cannot be believed, or null. For a queue that is down the broker prints "", 0 or old values.
def doubt:
	if .state | IN("down", "crashed", "stopped", "recovering", "minority", "timeout") then "its state is \(.state)"
	elif (.messages | type) != "number" then "the broker does not report on it"
	elif .type == "quorum" and 2 * (.online | length) <= (.members | length) then
		"\(.online | length) of its \(.members | length) members are online"
	else null end;

# list_queues can leave out a queue whose node is away. The definitions have all queues.
def with_unlisted($defined): INDEX(.name) as $listed
	| . + [$defined[] | select($listed[.name] == null) | {name, type, arguments}];

# A queue that is down has the name of an Erlang module as its type.
def plain_type: .type // (.arguments | table | ."x-queue-type") // "classic" | ltrimstr("rabbit_") | rtrimstr("_queue");

$cluster[0] as $cluster
| $definitions[0] as $broker
| ($queues[0] | with_unlisted($broker.queues | in_vhost) | map(.type = plain_type | .unknown = doubt)) as $queues
| ($broker.policies | in_vhost | map(.definition |= table)) as $policies
| ($broker.parameters | in_vhost
	| map(select(.component == "operator_policy") | {name} + .value | .definition |= table)) as $operators
| ($broker.bindings | in_vhost) as $bindings |

def arguments: .arguments | table;
def find($name): first($queues[] | select(.name == $name));

# ------------------------------------------------------------------ which policy

# A policy with a key that only other types of queue have does not apply to a quorum queue at all.
def is_for($type): (."apply-to" | IN("all", "queues", "\($type)_queues"))
	and ($type != "quorum" or all(.definition | keys[];
		IN("ha-mode", "queue-mode", "queue-master-locator", "max-priority", "max-age") | not));

# jq cannot read every pattern that the broker can. Such a pattern may fit.
def fits($policy): .type as $type
	| ($policy | is_for($type)) and (.name | try test($policy.pattern) catch true);

# The policies of a list that may apply to a queue: all that fit and have the highest priority.
def candidates($list): . as $queue
	| [$list[] | . as $policy | select($queue | fits($policy))]
	| (map(select(.pattern as $pattern | try ("" | test($pattern) | true) catch false) | .priority) | max) as $top
	| map(select(.priority >= $top));

def applied: if .unknown then candidates($policies)[0]
	else (.policy // "") as $name | first($policies[] | select(.name == $name)) // null end;

# Of policies with one priority the broker takes any.
def rivals($policy): . as $queue
	| $policies[] | . as $other
	| select(.name != $policy.name and .priority == $policy.priority and ($queue | fits($other)));

# The policy with the operator policy merged in. From 3.12 on the broker reports the result. For older brokers and for
# queues that are down it is worked out: of two numbers the lower counts, of other values the operator's.
def in_force:
	if has("effective_policy_definition") and .unknown == null then .effective_policy_definition | table
	else reduce (candidates($operators)[].definition | to_entries[]) as $o (applied // {} | .definition | table;
		.[$o.key] |= (if type == "number" then [., $o.value] | min else $o.value end))
	end;

# The value that a quorum queue uses when both a policy and an argument set a key. Of two numbers the lower wins (-1 is
# no limit). The argument wins for the dead-letter keys, and the policy for the rest.
def effective($key): arguments["x-" + $key] as $argument | in_force[$key] as $policy
	| if $argument == null then $policy
		elif $policy == null or ($key | startswith("dead-letter-")) then $argument
		elif ($argument | type) != "number" then $policy
		elif $argument < 0 or $policy < 0 then [$argument, $policy] | max
		else [$argument, $policy] | min end;

# ------------------------------------------------------------------ dead letters

# Names of the queues that a queue's dead letters reach. Without a dead-letter routing key a message keeps its own key,
# which on the default exchange leads back to the same queue.
def leads_to: .name as $from
	| effective("dead-letter-exchange") as $exchange | effective("dead-letter-routing-key") as $key
	| if $exchange == null then empty
		elif $exchange == "" then $key // $from
		else $bindings[]
			| select(.source == $exchange and .destination_type == "queue"
				and ($key == null or .routing_key == $key or (.routing_key | test("[*#]|^$"))))
			| .destination
		end;
