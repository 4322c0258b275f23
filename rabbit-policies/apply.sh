#!/usr/bin/env bash
#
# apply.sh - set relmq's policies for work queues and their parking queues. Safe to run again: a policy that is right
# is not set again.

set -euo pipefail

usage() {
	cat <<'USAGE'
usage: apply.sh [OPTIONS] QUEUE...
       apply.sh [OPTIONS] --config relmq.json

Sets two policies for each work queue QUEUE: one for QUEUE, and one for
QUEUE.parked. The queues need not exist yet.

  --config FILE            take queues and virtual host from the programs' configuration. That needs
                           relmq; without it, FILE is the output of relmq setup --print plan
  --vhost V                virtual host (default /)
  --node N                 Erlang node, as in rabbitmqctl -n
  --nodes 1|3              set what is right for so many nodes (default: as the cluster has)
  --partitions             the policy of QUEUE is for its partitions QUEUE.p0, ... too (default: if
                           --config gives it partitions, or if it has some)
  --max-length N           how many messages may wait in a work queue; "none": any number.
  --max-length-bytes N     the same in bytes, e.g. 10G. A full queue refuses, and relmq's relay
                           keeps the rows. Without these two, what was set before stays.
  --consumer-timeout D     how long a consumer may keep a message unacknowledged, e.g. 2h (RabbitMQ
                           3.12 and later); "none": as the broker's consumer_timeout says. Without it,
                           --config sets what the handlers need, unless a value that was set before
                           is longer than the longest handler_timeout.
  --dry-run                print what would be set; change nothing

RABBITMQCTL names the command to use in place of rabbitmqctl.
Exit status: 0 done, 2 not done.
USAGE
}

# shellcheck source=lib/common.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/lib/common.sh"

valued+=(config nodes max-length max-length-bytes consumer-timeout)
plain+=(partitions dry-run)

main() {
	local limits plan state classic name pattern kind priority definition skipped=0
	parse_options "$@"
	take_queues
	limits=$(chosen_limits)
	connect
	need_vhost
	if ! is_since 3.12; then
		[[ ${option[consumer-timeout]:-none} == none ]] ||
			die "--consumer-timeout needs RabbitMQ 3.12 or later: on $version set consumer_timeout in rabbitmq.conf"
	elif jq -e 'any(.unacked_ms)' <<<"$ladders" >/dev/null; then
		collect_node_timeout
	fi
	plan=$(evaluate apply --argjson limits "$limits")
	[[ $plan != refused$'\x1f'* ]] || die "${plan#*$'\x1f'}"
	while IFS=$'\x1f' read -r state classic name pattern kind priority definition; do
		if [[ $state == unchanged ]]; then
			printf '%s: unchanged\n' "$name"
		elif [[ $state == foreign ]]; then
			printf '%s: not set, since the foreign queue has its own policy, limit or dead-letter target\n' "$name"
		elif [[ $state == unwanted ]]; then
			printf '%s: %s: the foreign queue has its own policy or dead-letter target: %s\n' \
				"$me" "$name" "remove this policy with rabbitmqctl clear_policy" >&2
			skipped=1
		elif [[ -n $classic ]]; then
			printf '%s: %s: not set, since %s is a classic queue (migrate-to-quorum.sh)\n' "$me" "$name" "$classic" >&2
			skipped=1
		else
			change "$name" set_policy -p "$vhost" --priority "$priority" --apply-to "$kind" \
				-- "$name" "$pattern" "$definition"
		fi
	done <<<"$plan"
	((skipped == 0)) || exit 2
}

# The limits that were asked for, as a JSON object; null takes one away.
chosen_limits() {
	local key value limits={}
	for key in max-length max-length-bytes consumer-timeout; do
		value=${option[$key]:-}
		[[ -n $value ]] || continue
		if [[ $value == none ]]; then
			value=null
		elif [[ $key == consumer-timeout ]]; then
			value=$(duration_option "$key")
		elif [[ $key == max-length-bytes && $value =~ ^[1-9][0-9]*[KMGT]$ ]]; then
			value=$(numfmt --from=iec "$value")
		elif [[ ! $value =~ ^[1-9][0-9]*$ ]]; then
			die "--$key $value: give a number, or none"
		fi
		limits=$(jq -c --arg key "$key" --argjson value "$value" '.[$key] = $value' <<<"$limits")
	done
	printf '%s' "$limits"
}

main "$@"
