# policy.jq - the policies that a work queue should have, made of work.json and parked.json for this version and
# this number of nodes. Follows broker.jq.

def number: split(".")[0:2] | map(gsub("[^0-9].*$"; "") | tonumber) | .[0] * 1000 + .[1];
def fill($from; $to): split($from) | join($to);
def literal: gsub("(?<c>[\\\\.^$|?*+()\\[\\]{}])"; "\\\(.c)");
($version | number) as $have |

# The consumer timeout of a queue that has none of its own, or null. From 4.3 on "none" means a day.
def node_timeout: if $node_timeout != "none" then $node_timeout elif $have >= 4003 then 86400000 else null end;

# A partition is known by its arguments (dlx/ladder/declare.c), because a user's own queue may have such a name.
def is_named_after($queue): .name | test("^\($queue | literal)\\.p[0-9]+$");
def is_partition_of($queue): is_named_after($queue)
	and (arguments | ."x-dead-letter-routing-key" == $queue + ".parked" and ."x-max-length" == 10000);

# Partitions stay in use when their configured number falls.
def has_partitions($queue): any($ladders[]; .queue == $queue and .partitions > 1)
	or any($broker.queues | in_vhost[]; is_partition_of($queue));

# The policy of a work queue with partitions would also apply to these queues.
def strangers($queue): select(has_partitions($queue))
	| $broker.queues | in_vhost[] | select(is_named_after($queue) and (is_partition_of($queue) | not))
	| "\(.name): queue: is no partition of \($queue), but is named like one:"
		+ " rename one of them, or remove \"partitions\"";

# Who chooses the settings of a foreign work queue, as in admin/broker/policy/foreign.c: "classic", "dead letters",
# "policy" or "overflow" if its owner does. Otherwise `owners` is null.
def owners_because($ladder): select($ladder.foreign and .name == $ladder.queue)
	| if .type == "classic" then "classic"
		elif .type != "quorum" then empty
		elif arguments | (."x-dead-letter-exchange" // "") != ""
			or (."x-dead-letter-routing-key" | IN(null, $ladder.queue + ".parked") | not) then "dead letters"
		elif applied.name == "relmq.work." + $ladder.queue then empty
		elif applied != null then "policy"
		elif arguments | (has("x-max-length") or has("x-max-length-bytes")) and ."x-overflow" != "reject-publish"
			then "overflow"
		else empty end;
def owners($ladder): first(find($ladder.queue) | owners_because($ladder)) // null;

# One policy: name, pattern, apply_to, definition; arguments; forbidden (keys that must not be in force,
# with the reason); because (what happens without a key or argument); ordering (arguments that
# are there for the order of messages).
#
# A key with "since" is dropped on an older server, and must then not be in force at all; one with
# "nodes" is dropped on fewer; one without a value is the operator's, and may have an initial value.
def policy($kind; $queue):
	def here: .since == null or (.since | number) <= $have;
	$kinds[{work: 0, parked: 1}[$kind]]
	| walk(if type == "string" then fill("@QUEUE_RE@"; $queue | literal) | fill("@QUEUE@"; $queue) else . end)
	| {
		name,
		pattern: (if $kind == "work" and has_partitions($queue) then .pattern_with_partitions else .pattern end),
		apply_to: (if $have >= ("3.12" | number) then "quorum_queues" else "queues" end),
		definition: (.definition | map_values(select(here and (.nodes // 1) <= $nodes and has("value")) | .value)),
		initial: (.definition | map_values(select(here and (.nodes // 1) <= $nodes and has("initial")) | .initial)),
		arguments: (.arguments | map_values(.value)),
		ordering: (.arguments | map_values(select(.for == "order")) | keys),
		forbidden: ((.forbidden | map_values(.why)) + (.definition | map_values(select(here | not) | .else))),
		because: ((.definition + .arguments) | map_values(.else // ""))
	};

# The two policies of a queue, each with its state, "unchanged" or "set". `classic` names a queue that the policy
# would harm: before 3.12 a policy cannot be for quorum queues only, and would hide the policy that mirrors a classic
# queue. The operator's own values stay, unless $chosen replaces them. So do the keys delayed-retry-*, which a
# consumer of 0.7.0 may need during a rolling upgrade.
def wanted_policies($queue; $chosen; $but):
	("work", "parked") as $kind
	| policy($kind; $queue) as $wanted
	| (first($policies[] | select(.name == $wanted.name)) // {}) as $now
	| ($now.definition // {}
		| with_entries(select(.key | test("^(max-length|delayed-retry-|consumer-(disconnected-)?timeout)")))) as $kept
	| ($wanted.initial + $wanted.definition + if $kind == "work" then $kept + $chosen else {} end
		| with_entries(select(.value != null))) as $definition
	| {vhost: $vhost, name: $wanted.name, pattern: $wanted.pattern, "apply-to": $wanted.apply_to,
		priority: 100, $definition} as $new
	| {policy: $new, state: (if $new == $now then "unchanged" else "set" end),
		classic: (if $new."apply-to" == "queues" then
			first($broker.queues | in_vhost[] | select(.name != $but
				and (.type // .arguments."x-queue-type" // "classic") == "classic"
				and (.name | test($wanted.pattern))) | .name) // null else null end)};

