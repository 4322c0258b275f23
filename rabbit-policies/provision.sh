#!/usr/bin/env bash
#
# provision.sh - make a virtual host for a service, and an account with the least rights for each of relmq's programs.
# Safe to run again: correct settings stay, and widened rights are narrowed again. relmq says what the rights are.

# shellcheck disable=SC2016 # $names in quotes are variables of jq
set -euo pipefail

usage() {
	cat <<'USAGE'
usage: provision.sh [OPTIONS] --passwords DIR --vhost V QUEUE...
       provision.sh [OPTIONS] --passwords DIR --config relmq.json

Makes the virtual host V and the accounts P-publisher, P-consumer and P-dlx for relmq-publisher,
relmq-consumer and relmq's commands, with rights on the work queues QUEUE and their parking queues.
Needs relmq. For a new service, prefer the script that relmq setup --print broker prints.

  --passwords DIR      folder with a file for each account, called after it: its first line is the
                       password. A file that is missing is made, with a new one. rabbitmq.password_file
                       names it to the program, whose user must be able to read it.
  --exchange X         messages of the outbox go to exchange X too (may be given several times)
  --partitions         rights on the partitions QUEUE.p0, ... too (default: if --config gives QUEUE
                       partitions, or if it has some)
  --prefix P           the service's name (default: mysql.database of --config. Without --config, or if
                       V-consumer serves these queues already: V, or relmq for vhost /)
  --narrow             let the accounts lose queues and exchanges that are not named any more
  --same-name          let an exchange and another service's queue have one name, and so one permission
  --max-connections N  limits of the virtual host; -1: none. Without these two, what
  --max-queues N       was set before stays.
  --config FILE        take queues, exchanges and the virtual host from the programs' configuration
  --node N             Erlang node, as in rabbitmqctl -n
  --dry-run            print what would be done; change nothing

RABBITMQCTL names the command to use in place of rabbitmqctl; it must pass its input on
("docker exec -i ..."): that is how passwords travel.
Exit status: 0 done, 2 not done.
USAGE
}

# shellcheck source=lib/common.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/lib/common.sh"

valued+=(config passwords prefix max-connections max-queues)
repeated+=(exchange)
plain+=(partitions narrow same-name dry-run)

main() {
	local user
	parse_options "$@"
	find_relmq "run the script that \`relmq setup --print broker\` prints where it is installed"
	take_queues
	passwords=${option[passwords]:-}
	[[ -n $passwords ]] || die "--passwords DIR is needed: a folder for the accounts' passwords"

	connect
	choose_prefix
	plan_rights
	refuse_sharing
	refuse_narrowing

	provide_vhost
	provide_limits
	for user in "$prefix"-{publisher,consumer,dlx}; do
		provide_account "$user"
		provide_rights "$user"
	done
}

# 0.7.0 called the accounts after the virtual host. Where it has done so for these queues, the names stay.
choose_prefix() {
	local service
	service=$(jq -r '.service // empty' <<<"$known")
	prefix=$vhost
	[[ $prefix != / ]] || prefix=relmq

	if [[ -n ${option[prefix]:-} ]]; then
		prefix=${option[prefix]}
	elif [[ -n $service ]] && ! has 'any(.permissions[] | select(.user == $user and .vhost == $vhost);
		.read as $read | any($ladders[].queue; test($read)))' \
		--arg user "$prefix-consumer" --argjson ladders "$ladders"; then
		prefix=$service
		! has 'any(.permissions[]; .user == $user and .vhost != $vhost)' --arg user "$prefix-consumer" ||
			die "nothing was changed: account $prefix-consumer serves another virtual host: give --prefix"
	fi

	# The prefix becomes a file name and an argument.
	[[ $prefix != */* && $prefix != -* ]] || die "--prefix is needed: accounts cannot be called after $prefix"
}

# Sets $wanted to the permissions by account. The exchanges of --exchange and of the bindings may also be written to.
plan_rights() {
	local queues_only least with_writing
	queues_only=$(evaluate provision)
	[[ $queues_only != refused$'\x1f'* ]] || die "${queues_only#*$'\x1f'}"

	jq --argjson known "$known" '.publisher.exchanges = $known.exchanges' <<<"$queues_only" >"$tmp/least.json"
	jq --arg more "${option[exchange]:-}" '.publisher.exchanges += ($more | split("\n"))
		+ [.consumer.queues[].bindings[].exchange] | .publisher.exchanges |= unique' "$tmp/least.json" >"$tmp/more.json"
	least=$(plan_of "$tmp/least.json" 2>&1) || die "relmq does not take these queues: ${least#*least.json: }"
	with_writing=$(plan_of "$tmp/more.json" 2>&1) ||
		die "relmq does not take these exchanges: ${with_writing#*more.json: }"

	wanted=$(jq -s -c --arg prefix "$prefix" 'map(.permissions) as [$least, $more]
		| {publisher: "relay", consumer: "consumer", dlx: "admin"}
		| with_entries({key: "\($prefix)-\(.key)", value: ($least[.value] + ($more[.value] | {write}))})' \
		<<<"$least$with_writing")
}

refuse_sharing() {
	local why
	why=$(evaluate sharing --argjson wanted "$wanted" --argjson exchanges "$(jq -c .exchanges <<<"$known")" \
		--arg same_name "${option[same-name]:-}")
	[[ -z $why ]] || die "nothing was changed: $why"
}

refuse_narrowing() {
	local loss
	[[ -z ${option[narrow]:-} ]] || return 0
	loss=$(evaluate narrowing --argjson wanted "$wanted")
	[[ -z $loss ]] ||
		die "nothing was changed: $loss: if they are another service's, give this one its own --prefix;" \
			"if nothing uses them any more, add --narrow"
}

unchanged() { printf '%s: unchanged\n' "$1"; }

# Do the broker's definitions meet the condition?
has() { # JQ-CONDITION JQ-OPTIONS...
	jq -e "${@:2}" --arg vhost "$vhost" "$1" "$tmp/definitions" >/dev/null
}

provide_vhost() {
	if has 'any(.vhosts[]; .name == $vhost)'; then
		unchanged "virtual host $vhost"
	else
		change "virtual host $vhost" add_vhost -- "$vhost"
	fi
}

# One definition holds all limits, so the unchanged limits are sent as well.
provide_limits() {
	local key value now wanted
	now=$(jq -c --arg vhost "$vhost" '
		first(.parameters[] | select(.component == "vhost-limits" and .vhost == $vhost) | .value) // {}
		| if type == "array" then map({key: .[0], value: .[-1]}) | from_entries else . end' "$tmp/definitions")
	wanted=$now
	for key in max-connections max-queues; do
		value=${option[$key]:-}
		[[ -n $value ]] || continue
		[[ $value =~ ^(-1|[0-9]+)$ ]] || die "--$key $value: give a number; -1 is no limit"
		wanted=$(jq -c --arg key "$key" --argjson value "$value" '.[$key] = $value' <<<"$wanted")
	done
	if jq -n -e --argjson now "$now" --argjson wanted "$wanted" '$now == $wanted' >/dev/null; then
		unchanged "limits of $vhost"
	else
		change "limits of $vhost" set_vhost_limits -p "$vhost" "$wanted"
	fi
}

# ----------------------------------------------------------------- accounts

provide_account() { # USER
	local file=$passwords/$1 code=0
	make_password "$file"
	input=$(head -n 1 -- "$file" 2>/dev/null) || true
	if ! has 'any(.users[]; .name == $name)' --arg name "$1"; then
		change "account $1" add_user "$1"
	else
		try authenticate_user "$1" || code=$?
		case $code in
		0) unchanged "account $1" ;;
		69 | 75 | 126 | 127) ask authenticate_user "$1" ;; # says why the broker cannot be reached
		*) change "password of $1" change_password "$1" ;;
		esac
	fi
	input=
}

make_password() { # FILE
	[[ ! -s $1 && -z ${option[dry-run]:-} ]] || return 0
	(
		umask 077
		mkdir -p -- "$passwords"
		od -An -v -tx1 -N24 /dev/urandom | tr -d ' \n' >"$1.new"
		mv -- "$1.new" "$1"
	) || die "$1 cannot be written"
	printf '%s: made, with a new password\n' "$1"
}

provide_rights() { # USER
	local patterns
	if has 'any(.permissions[]; . == {$user, $vhost} + $wanted[$user])' --arg user "$1" --argjson wanted "$wanted"; then
		unchanged "rights of $1"
	else
		mapfile -t patterns < <(jq -r --arg user "$1" '.[$user] | .configure, .write, .read' <<<"$wanted")
		change "rights of $1" set_permissions -p "$vhost" -- "$1" "${patterns[@]}"
	fi
}

main "$@"
