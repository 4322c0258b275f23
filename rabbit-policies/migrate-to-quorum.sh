#!/usr/bin/env bash
#
# migrate-to-quorum.sh - a classic or mirrored queue becomes a quorum queue of the same name, and no
# message is lost or changes its place. A quorum queue gains or loses its single active consumer in the same way.
#
# RabbitMQ confirms a message whose queue is deleted while the message is in flight. So the publishers' accounts lose
# the right to write (a relay then waits and keeps its rows), the consumers empty the queue, and only the empty queue is
# replaced. Rights and bindings are saved in a global parameter of the broker, so the same command continues after a
# crash at any line.

# shellcheck disable=SC2016 # $names in quotes are variables of jq
set -euo pipefail

usage() {
	cat <<'USAGE'
usage: migrate-to-quorum.sh [OPTIONS] --publisher USER... QUEUE
       migrate-to-quorum.sh [OPTIONS] --stopped QUEUE
       migrate-to-quorum.sh [OPTIONS] --cancel QUEUE

  --publisher USER   an account that publishes to QUEUE (name them all): it may not write to this virtual
                     host until QUEUE is there again. Not the account of a consumer that publishes itself.
  --stopped          you have stopped all publishers of QUEUE
  --consumers C      one: the new queue has a single active consumer; all: it has none, for
                     "consumers": "all". With this option a quorum queue of the other kind is replaced too.
  --move             QUEUE has no consumer: its messages wait in another queue meanwhile. Needs
                     the plugin rabbitmq_shovel.
  --cancel           cancel the migration while the old queue exists: publishers may write again
  --vhost V          virtual host (default /)
  --node N           Erlang node, as in rabbitmqctl -n
  --dry-run          print what would be done; change nothing

After a kill or an interrupt, the same command continues the migration.
RABBITMQCTL names the command to use in place of rabbitmqctl.
Exit status: 0 done, 2 not done, or not to the end.
USAGE
}

# shellcheck source=lib/common.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/lib/common.sh"

valued+=(consumers)
repeated+=(publisher)
plain+=(stopped move cancel dry-run)

main() {
	parse_options "$@"
	take_queues
	((${#queues[@]} == 1)) || die "one queue at a time"
	queue=${queues[0]}
	[[ -n ${option[publisher]:-}${option[stopped]:-}${option[cancel]:-} ]] ||
		die "who publishes to $queue? Name the accounts (--publisher), or stop them and say so (--stopped)"
	consumers=${option[consumers]:-}
	[[ $consumers =~ ^(one|all|)$ ]] || die "--consumers $consumers: give one or all"
	[[ -z $consumers || $queue != *.parked ]] || die "--consumers is for a work queue"
	# Names of the objects that stay in the broker between two runs.
	waiting=$queue.waiting
	note="relmq-migrate $vhost $queue"
	shovel="relmq-migrate $queue"
	connect
	need_vhost
	if [[ -n ${option[cancel]:-} ]]; then
		cancel
		return
	fi
	refresh
	noted=$(state -c .noted)
	[[ $noted != null ]] || begin
	[[ $(jq -r '.consumers // ""' <<<"$noted") == "$consumers" ]] ||
		die "a migration of $queue has begun with other --consumers: give its command again, or --cancel"
	block_publishers
	while [[ $(state .old) == true ]]; do
		empty
		remove_old
	done
	declare_anew
	take_back
	unblock_publishers
	[[ -z ${lost:-} ]] ||
		die "$queue is replaced, but $lost message(s) were deleted with it: find the publisher that was not stopped"
	dry || printf '%s: is a quorum queue now%s, and has %s consumer(s)\n' "$queue" \
		"${consumers:+ with \"consumers\": \"$consumers\"}" "$(state .consumers)"
}

# Reads the queue's state. Ends the script if a count that it depends on is not known.
refresh() {
	local unknown
	read_standing
	if [[ $(state '.old and any(., .feeders[]; .type == "quorum")') == true ]]; then
		count_quorum_queues
	fi
	unknown=$(state '[.unknown[], (select(.old) | .feeders[] | select(.unknown))]
		| map("\(.name) (\(.unknown))") | join(", ")')
	[[ -n $unknown ]] || return 0
	[[ ${noted:-$(state -c .noted)} == null ]] ||
		unknown+="; the migration has begun, and publishers must wait for its end"
	die "the number of messages is not known in $unknown: give the same command again when the queue is back"
}

# list_queues repeats the last count that a quorum queue has reported, however old it is. This asks the queues.
count_quorum_queues() {
	local names
	names=$(state --arg vhost "$vhost" 'def binary: "base64:decode(\"\(@base64)\")";
		[., .feeders[] | select(.type == "quorum") | .name | binary]
		| "Vhost = \($vhost | binary), Names = [\(sort | join(", "))],"')
	ask eval "$names $(grep -v '^%' "$lib/count.erl")"
	standing=$(state -c --arg answer "$answer" '($answer | fromjson | @base64d | fromjson) as $counts
		| .feeders |= map(if .type != "quorum" then . elif $counts[.name] then .messages = $counts[.name]
			else .unknown //= "it does not answer" end)
		| if .type != "quorum" then . elif $counts[.name] then .messages = $counts[.name]
			else .unknown += [{name, unknown: "it does not answer"}] end' 2>/dev/null) ||
		die "the number of messages that will return to $queue is not known:" \
			"rabbitmqctl eval answers \"${answer%%$'\n'*}\""
}

read_standing() {
	collect_queues
	standing=$(evaluate migrate --arg queue "$queue" --arg waiting "$waiting" \
		--arg note "$note" --arg shovel "$shovel" --arg consumers "$consumers" \
		--argjson publishers "$(jq -n -c --arg all "${option[publisher]:-}" '$all | split("\n")')")
}
state() { jq -r "$@" <<<"$standing"; }
dry() { [[ -n ${option[dry-run]:-} ]]; }

begin() {
	local missing shut move=false
	case $(state .type) in
	classic) ;;
	quorum)
		if [[ $(state .old) == false ]]; then
			printf '%s: is a quorum queue%s\n' "$queue" "${consumers:+ with \"consumers\": \"$consumers\"}"
			exit 0
		fi
		;;
	null) die "queue $queue does not exist in virtual host $vhost" ;;
	*) die "queue $queue is a $(state .type)" ;;
	esac
	[[ $consumers != all || $(state .partitions) == false ]] ||
		die "$queue has partitions, whose order needs its single active consumer: remove them first"
	missing=$(state --arg all "${option[publisher]:-}" \
		'($all | split("\n")) - (.fresh.rights | map(.user)) | join(", ")')
	[[ -z $missing ]] || die "no rights in virtual host $vhost: $missing"
	shut=$(state '[.fresh.rights[] | select(.write == "^$") | .user] | join(", ")')
	[[ -z $shut ]] ||
		die "$shut may not write: end the other migration first, or give the right back"
	if [[ -n ${option[move]:-} ]]; then
		move=true
		(($(state .consumers) == 0)) ||
			die "$queue has $(state .consumers) consumer(s): let them empty it (without --move), or stop them"
	fi
	state '.dropped | to_entries[]
		| "\(.key) = \(.value | tojson): the new queue will not have this argument; policies can do the same"'
	noted=$(state -c --argjson move "$move" '.fresh + {$move}')
	change "note of rights and bindings" set_global_parameter "$note" "$(jq -c 'tojson' <<<"$noted")"
}

# --------------------------------------------------------------- publishers

# Channels cache their rights, so the connections are closed too. After that, all sent messages are in the queue.
block_publishers() {
	local user configure read
	while IFS=$'\x1f' read -r user configure read; do
		[[ $(state --arg user "$user" '.shut | index([$user])') != null ]] ||
			change "rights of $user (may not write)" set_permissions -p "$vhost" -- "$user" "$configure" '^$' "$read"
		change "connections of $user (closed)" close_all_user_connections -- "$user" "$queue is replaced"
	done < <(jq -r '.rights[] | [.user, .configure, .read] | join("\u001f")' <<<"$noted")
}

unblock_publishers() {
	local user configure write read
	while IFS=$'\x1f' read -r user configure write read; do
		change "rights of $user (as they were)" set_permissions -p "$vhost" -- "$user" "$configure" "$write" "$read"
	done < <(jq -r '.rights[] | [.user, .configure, .write, .read] | join("\u001f")' <<<"$noted")
	change "note of rights and bindings (removed)" clear_global_parameter "$note"
}

cancel() {
	read_standing
	noted=$(state -c .noted)
	[[ $noted != null ]] || die "nothing was begun with $queue"
	[[ $(state '.old and .waiting == null') == true ]] ||
		die "too late: the old queue is gone, or empty already; give the command without --cancel, which ends it"
	unblock_publishers
}

# ----------------------------------------------------------------- messages

# Waits until no message is in the queue, unacked at a consumer, or still to come as a dead letter.
empty() {
	if moves && [[ $(state .waiting) == null ]]; then
		input=$(jq -n -c --arg name "$waiting" --arg vhost "$vhost" \
			'{queues: [{$name, $vhost, durable: true, auto_delete: false, arguments: {"x-queue-type": "classic"}}]}')
		# From now on a list of queues without this one is incomplete.
		jq -c --argjson new "$input" '.queues += $new.queues' "$tmp/definitions" >"$tmp/more"
		mv -- "$tmp/more" "$tmp/definitions"
		add_definitions "queue $waiting"
	fi
	if moves; then
		move "$queue" "$waiting"
	fi
	wait_until_empty
	# The queues are counted one after the other, and a dead letter may have been between two of them.
	if [[ $(state 'any(.feeders[]; .type == "quorum")') == true ]] && ! dry; then
		wait_until_empty
	fi
}
moves() { [[ $(jq .move <<<"$noted") == true ]]; }

wait_until_empty() {
	local said='' now
	while :; do
		dry || refresh
		now=$(state '[select(.messages > 0) | "\(.messages) message(s), \(.consumers) consumer(s)"]
			+ [.feeders[] | select(.messages > 0) | "\(.messages) in \(.name) will return"] | join("; ")')
		[[ -n $now ]] || break
		[[ $now == "$said" ]] || printf '%s: waits: %s\n' "$queue" "$now"
		said=$now
		! dry || break
		sleep 1
	done
}

# If a message has arrived since the last count, a classic queue stays and the script waits again. The broker has no
# such condition for a quorum queue, but says how many messages it has deleted.
remove_old() {
	local what command=(delete_queue -p "$vhost" --if-empty -- "$queue")
	what="$(state .type) queue $queue (removed)"
	[[ $(state .type) == classic ]] || command=(delete_queue -p "$vhost" -- "$queue")
	if dry; then
		change "$what" "${command[@]}"
		standing=$(state -c '.old = false')
	elif try "${command[@]}"; then
		printf '%s: set\n' "$what"
		[[ ! $answer =~ with\ ([1-9][0-9]*)\ ready ]] || lost=${BASH_REMATCH[1]}
		standing=$(state -c '.old = false')
	else
		refresh
		(($(state .messages) > 0)) || ask "${command[@]}" # says why
	fi
}

# A shovel moves the messages, and acks each after the target's confirm. A running shovel must not be restarted: its
# messages in flight would arrive twice.
move() { # FROM TO
	local definition left=1
	definition=$(jq -n -c --arg vhost "$vhost" --arg from "$1" --arg to "$2" '"amqp:///\($vhost | @uri)" as $uri | {
		"src-protocol": "amqp091", "src-uri": $uri, "src-queue": $from, "src-prefetch-count": 1000,
		"dest-protocol": "amqp091", "dest-uri": $uri, "dest-queue": $to, "ack-mode": "on-confirm"}')
	[[ $(state .moving) == "$1" ]] ||
		change "shovel from $1 to $2" set_parameter -p "$vhost" shovel "$shovel" "$definition"
	while ! dry && ((left > 0)); do
		refresh
		if [[ $1 == "$queue" ]]; then left=$(state '[., .feeders[] | .messages] | add'); else left=$(state .waiting); fi
		printf '%s: %s message(s) left\n' "$1" "$left"
	done
	change "shovel from $1 to $2 (removed)" clear_parameter -p "$vhost" shovel "$shovel"
}

# -------------------------------------------------------------------- queues

# Declares the queue with the arguments of `relmq setup`. Harmless when the queue exists: definitions only add.
declare_anew() {
	input=$(state -c .anew)
	add_definitions "queue $queue, its bindings and policies"
	if ! dry; then
		refresh
		[[ $(state .type) == quorum ]] || die "$queue was not declared; are all nodes of the cluster there?"
		[[ $(state .old) == false ]] ||
			die "a program has declared $queue as it was: stop it, and give the command again"
	fi
}

# Moved messages come back before the publishers may write again.
take_back() {
	[[ $(state .waiting) != null ]] || { dry && moves; } || return 0
	move "$waiting" "$queue"
	change "queue $waiting (removed)" delete_queue -p "$vhost" --if-empty -- "$waiting"
}

main "$@"
