#!/usr/bin/env bash
# policy_versions.sh - apply.sh and verify.sh with versions of RabbitMQ that are not installed.
# tests/support/fakes/fakectl.sh plays their rabbitmqctl; the integration tests use the installed broker. recorded/
# holds the answers of real brokers to verify.sh, without the accounts and the unused parts of cluster_status.
set -euo pipefail
here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
policies=$here/../../../rabbit-policies

dir=$(mktemp -d)
trap 'rm -rf -- "$dir"' EXIT
export RABBITMQCTL="$here/../../support/fakes/fakectl.sh $dir"
export PATH=${1:?the folder of relmq}:$PATH
failed=0

run() { output=$("$policies/$1" "${@:2}" 2>&1) && status=0 || status=$?; }

check() { # WHAT STATUS [TEXT...]
	local what=$1 text
	[[ $status == "$2" ]] ||
			{ printf '%s %s: exit status %s\n%s\n' "$version" "$what" "$status" "$output" && failed=1; }
	for text in "${@:3}"; do
		[[ $output == *"$text"* ]] ||
			{ printf '%s %s: no "%s" in:\n%s\n' "$version" "$what" "$text" "$output" && failed=1; }
	done
}

begin() { # VERSION NODES
	version=$1
	printf '%s' "$1" >"$dir/version"
	printf '[]' >"$dir/policies"
	printf 1800000 >"$dir/timeout"
	jq -n -c --argjson nodes "$2" '{disk_nodes: [range($nodes) | "rabbit@n\(.)"],
		feature_flags: [{name: "stream_queue", state: "enabled"}]}' >"$dir/cluster"
	jq -n -c --argjson nodes "$2" '
		def queue($name; $arguments): {$name, type: "quorum", messages: 0, consumers: 0,
			members: [range($nodes) | "rabbit@n\(.)"], arguments: ({"x-queue-type": "quorum"} + $arguments)};
		[queue("q"; {"x-single-active-consumer": true}), queue("q.parked"; {})]' >"$dir/queues"
}

rewrite() { # FILE JQ-CHANGE
	jq -c "$2" "$dir/$1" >"$dir/rewritten"
	mv -- "$dir/rewritten" "$dir/$1"
}

while read -r version nodes; do
	begin "$version" "$nodes"
	run apply.sh q
	check apply 0 'relmq.work.q: set' 'relmq.parked.q: set'
	run verify.sh q
	check verify 0 'OK: q with its parking queue'
	run apply.sh q
	check "apply again" 0 'relmq.work.q: unchanged' 'relmq.parked.q: unchanged'
done <<'VERSIONS'
3.10.8 3
3.12.14 1
3.13.7 3
4.0.5 1
4.3.6 3
VERSIONS

# Faults that only the version number shows.
while read -r version faults; do
	begin "$version" 1
	run verify.sh q
	output="<$(grep -c "^broker: version: $version may " <<<"$output" || true)>"
	check "known faults" 1 "<$faults>"
done <<'VERSIONS'
4.3.0 6
4.3.1 2
4.3.2 2
4.3.3 0
4.3.10 0
VERSIONS

# Another policy sets a delivery limit on the parking queue. Only before 4.0 is there no limit by default.
for version in 3.13.7 4.0.5; do
	begin "$version" 1
	printf '[{"name":"all","pattern":".*","apply-to":"all","priority":500,"vhost":"/",
		"definition":{"delivery-limit":20}}]' >"$dir/policies"
	run verify.sh q
	check "a limit on parking" 1 'q.parked: delivery-limit: 20'
done

# The policy wins for overflow, and the argument wins for the dead-letter target.
begin 4.3.6 1
printf '[{"name":"all","pattern":".*","apply-to":"all","priority":500,"vhost":"/",
		"definition":{"overflow":"drop-head","dead-letter-routing-key":"q.parked"}}]' >"$dir/policies"
rewrite queues '.[0].arguments += {"x-overflow": "reject-publish", "x-dead-letter-strategy": "at-least-once",
	"x-dead-letter-routing-key": "elsewhere"}'
run verify.sh q
check "arguments and policy" 1 'q: overflow: "drop-head"' 'q: dead-letter-strategy: at-least-once falls back' \
	'q: dead-letter-routing-key: argument x-dead-letter-routing-key is "elsewhere" and overrides the policy'

# A node that was upgraded from 3.8.
begin 3.10.8 1
sed -i 's/"enabled"/"disabled"/' "$dir/cluster"
run verify.sh q
check "an old flag" 1 'broker: feature flag stream_queue: disabled'

# ------------------------------------------------------------ the consumer timeout

configure() { # HANDLER_TIMEOUT [ON_RETRY]
	jq -n --arg timeout "$1" --arg on_retry "${2:-pass}" '{consumer: {prefetch: 4,
		queues: [{queue: "q", $on_retry, handler_timeout: $timeout,
			handler: {kind: "http", url: "http://127.0.0.1:1/"}}]}}' >"$dir/config"
}

applies_timeout() { # WHAT MILLISECONDS ARGUMENTS...
	run apply.sh "${@:3}"
	output+="<$(jq '.[] | select(.name == "relmq.work.q") | .definition."consumer-timeout"' "$dir/policies")>"
	check "$1" 0 "<$2>"
}

begin 3.13.7 1
jq -n '{dlx: {queues: [{queue: "other"}]},
	consumer: {queues: [{queue: "own", handler: {kind: "sql", statements: ["DO 0"]}}]}}' >"$dir/config"
run verify.sh --config "$dir/config"
check "a consumed queue, beside dlx.queues" 1 'own.parked: queue: missing' 'other.parked: queue: missing'
run verify.sh --config <(cat "$dir/config")
check "a pipe" 1 'own.parked: queue: missing'

# A node without relmq has only the tools that the scripts need.
relmq setup --print plan --config "$dir/config" >"$dir/plan"
mkdir "$dir/bin"
for tool in bash jq cat dirname basename mktemp rm wc grep head mv sed sort tr; do
	ln -s "$(command -v "$tool")" "$dir/bin"
done
PATH=$dir/bin run verify.sh --config "$dir/config"
check "without relmq" 2 'relmq setup --print plan'
PATH=$dir/bin run verify.sh --config "$dir/plan"
check "a plan" 1 'own.parked: queue: missing'

printf '{"dlx": {"queues": [{"queue": "other"},]}} // as people type it' >"$dir/config"
run verify.sh --config "$dir/config"
check "a comment and a trailing comma" 1 'other.parked: queue: missing'
printf '{"dlx": {"queus": []}}' >"$dir/config"
run verify.sh --config "$dir/config"
check "a mistyped key" 2 'queus'

applies_timeout "no handler is known" null q
configure 30s
run verify.sh --config "$dir/config"
check "a policy without the key, and short handlers" 0
configure 45m
applies_timeout "a duration in parts" 5430000 --consumer-timeout '1.5 h 30s' q
applies_timeout "the operator's value" 600000 --consumer-timeout 10m q
run verify.sh --longest-handler 10m q
check "the policy before the node" 1 'q: consumer-timeout: 10m, must be longer than the longest handler, 10m'
applies_timeout "too short: prefetch times handler, and an hour" 14400000 --config "$dir/config"
configure 1h
applies_timeout "long enough: it stays" 14400000 --config "$dir/config"
sed -i 's/"x-single-active-consumer"/"x-consumer-timeout":60000,&/' "$dir/queues"
run verify.sh --config "$dir/config"
check "a lower argument" 1 'consumer-timeout: 1m' 'argument x-consumer-timeout'
applies_timeout "taken away" null --consumer-timeout none q
printf undefined >"$dir/timeout"
applies_timeout "the node has no timeout" null --config "$dir/config"
printf 86400000 >"$dir/timeout"
applies_timeout "never below the node's" 86400000 --config "$dir/config"
: >"$dir/timeout"
run verify.sh --config "$dir/config"
check "no answer" 2 'consumer_timeout is not known'
run apply.sh --consumer-timeout 600 q
check "no unit" 2 'give a duration'

begin 3.10.8 1
applies_timeout "no such key" null --config "$dir/config"
run apply.sh --consumer-timeout 2h q
check "no such key, asked for" 2 'needs RabbitMQ 3.12'

begin 4.3.6 1
configure 45m hold_key
applies_timeout "held keys" 2073600000 --config "$dir/config"

# ------------------------------------------------------------ a rolling upgrade

# Consumers of 0.7.0 still need their retry queues, the policy of those, and the broker's own delayed retry.
begin 4.3.6 1
configure 30s
run apply.sh --config "$dir/config"
rewrite policies 'map(select(.name == "relmq.work.q").definition +=
		{"delayed-retry-type": "returned", "delayed-retry-min": 5000, "delayed-retry-max": 5000})
	+ [{vhost: "/", name: "relmq.tier.q", pattern: "^q\\.retry\\.[0-9]+(ms|s|m|h|d)$", "apply-to": "quorum_queues",
		priority: 100, definition: {"dead-letter-strategy": "at-least-once", overflow: "reject-publish"}}]'
rewrite queues '. + [.[1] | .name = "q.retry.5s"
		| .arguments += {"x-message-ttl": 5000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q"}]
	| .[0].arguments += {"x-delayed-retry-type": "returned", "x-delayed-retry-min": 5000, "x-delayed-retry-max": 5000}'
run verify.sh --config "$dir/config"
check "what 0.7.0 needs is no fault" 0 'OK: q with its parking queue'
run apply.sh --config "$dir/config" --max-length 5
output+=$(<"$dir/policies")
check "what 0.7.0 needs stays" 0 'relmq.work.q: set' '"relmq.tier.q"' '"delayed-retry-type":"returned"' \
	'"delayed-retry-min":5000' '"delayed-retry-max":5000'

# ------------------------------------------------------------ answers of real brokers

replay() { # RECORDING [JQ-CHANGE]
	version=$1
	jq "${2:-.}" "$here/recorded/$1.json" >"$dir/recorded"
}

# An operator policy with overflow drop-head and max-length 3: q.parked kept 3 of 7 messages.
for version in 3.12.13 3.13.7 4.2.5; do
	replay "$version-operator"
	run verify.sh --longest-handler 45m q
	check "an operator policy" 1 q{,.parked}': overflow: "drop-head"' 'q: consumer-timeout: 30m'
done

replay 3.10.8-operator
run verify.sh q
check "an operator policy" 1 'q: delivery-limit: 3' 'q: expires: 86400000' 'q: message-ttl: 1000' \
	'q.parked: not known: its state is down'

replay 4.2.5-operator '.cluster_status.versions.upgraded = {rabbitmq_version: "4.3.2"}'
run verify.sh --config "$dir/config"
check "half upgraded" 1 'version: 4.3.2 may stop dead-lettering'

# One node of two is stopped. It has the leader of q.parked, and the classic queues "away" and "feeder", whose dead
# letters go to "fed" by a policy. Each of the three has 7 messages.
replay 3.13.7-node-down
run verify.sh --nodes 1 q
check verify 2 'q.parked: not known' 'second@localhost does not answer'
replay 3.13.7-node-down 'walk(if . == "q.retry.5s" then "half" else . end)'
run verify.sh --nodes 1 half
check "no majority" 1 'half: not known: 1 of its 2 members'
run migrate-to-quorum.sh --stopped away
check "the queue is down" 2 'not known in away'
run migrate-to-quorum.sh --stopped fed
check "its feeder is down" 2 'not known in feeder'
replay 3.13.7-node-down '.export_definitions = {}'
run apply.sh q
check "no definitions" 2 'incomplete answer'

exit "$failed"
