#!/usr/bin/env bash
#
# verify.sh - name each setting of work queues and parking queues that differs from relmq's policies. The script checks
# what is in force, so other policies, operator policies and queue arguments all count.

set -euo pipefail

usage() {
	cat <<'USAGE'
usage: verify.sh [OPTIONS] QUEUE...
       verify.sh [OPTIONS] --config relmq.json

Checks each work queue QUEUE with its partitions and QUEUE.parked: that it is
a quorum queue with enough members, which policy applies, each key of the policy and
of the arguments, where dead letters go, and that the consumer timeout is longer than the longest handler.

  --config FILE   take queues, partitions and virtual host from the programs' configuration, and
                  whether messages are to keep an order (without it: yes). That needs relmq; without
                  it, FILE is the output of relmq setup --print plan
  --longest-handler D
                  how long a handler may take, e.g. 45m (default: the longest handler_timeout
                  of the http and exec handlers in --config)
  --vhost V       virtual host (default /)
  --node N        Erlang node, as in rabbitmqctl -n
  --nodes 1|3     how many nodes there should be (default: as the cluster has)

RABBITMQCTL names the command to use in place of rabbitmqctl.
Exit status: 0 all as it should be, 1 something differs (one line each), 2 not known.
USAGE
}

# shellcheck source=lib/common.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/lib/common.sh"

valued+=(config nodes longest-handler)

main() {
	local found longest
	parse_options "$@"
	take_queues
	longest=$(duration_option longest-handler)
	ladders=$(jq -c --argjson longest "$longest" 'map(.handler_ms |= ([., $longest] | max))' <<<"$ladders")
	connect
	need_vhost
	collect_queues
	if jq -e 'any(.handler_ms)' <<<"$ladders" >/dev/null; then
		collect_node_timeout
	fi
	found=$(evaluate verify)
	printf '%s\n' "${found#*$'\n'}"
	case ${found%%$'\n'*} in
	right) ;;
	different) exit 1 ;;
	*) exit 2 ;;
	esac
}

main "$@"
