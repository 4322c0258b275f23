#!/usr/bin/env bash
#
# provision.sh - make a virtual host for a service, and an account with the least rights for each of relmq's programs.
# Safe to run again: correct settings stay, and widened rights are narrowed again.

# shellcheck disable=SC2016 # $names in quotes are variables of jq
set -euo pipefail

usage() {
	cat <<'USAGE'
usage: provision.sh [OPTIONS] --passwords DIR --vhost V QUEUE...
       provision.sh [OPTIONS] --passwords DIR --config relmq.json

Makes the virtual host V and the accounts V-publisher, V-consumer and V-dlx for relmq-publisher,
relmq-consumer and relmq parked, with rights on the work queues QUEUE and their parking queues.

  --passwords DIR      folder with a file for each account, called after it: its first line is the
                       password. A file that is missing is made, with a new one. rabbitmq.password_file
                       names it to the program, whose user must be able to read it.
  --exchange X         messages of the outbox go to exchange X too (may be given several times)
  --partitions         rights on the partitions QUEUE.p0, ... too (default: if --config gives QUEUE
                       partitions, or if it has some)
  --prefix P           names of the accounts: P-publisher, ... (default V; relmq for vhost /)
  --max-connections N  limits of the virtual host; -1: none. Without these two, what
  --max-queues N       was set before stays.
  --config FILE        take queues, their bindings' exchanges and the virtual host from the programs' configuration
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
plain+=(partitions dry-run)

main() {
	local program plan
	parse_options "$@"
	take_queues
	passwords=${option[passwords]:-}
	[[ -n $passwords ]] || die "--passwords DIR is needed: a folder for the accounts' passwords"
	prefix=${option[prefix]:-$vhost}
	[[ $prefix != / ]] || prefix=relmq
	# The prefix becomes a file name and an argument.
	[[ $prefix != */* && $prefix != -* ]] || die "--prefix is needed: accounts cannot be called after $prefix"
	read_bound_exchanges
	connect
	provide_vhost
	provide_limits
	plan=$(evaluate provision)
	[[ $plan != refused$'\x1f'* ]] || die "${plan#*$'\x1f'}"
	mapfile -t partitioned < <(printf '%s' "$plan")
	for program in publisher consumer dlx; do
		provide_account "$prefix-$program"
		provide_rights "$prefix-$program" "$program"
	done
}

read_bound_exchanges() {
	mapfile -t bound < <(jq -r '[.consumer.queues[]? | select(.queue | IN($ARGS.positional[])) | .bindings[]?.exchange]
		| unique[]' --args -- "${queues[@]}" <"${option[config]:-/dev/null}")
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

# What each program needs, and why, is a table in README.md; a test takes each right away in turn.
provide_rights() { # USER PROGRAM
	local work home partitions='' configure='^$' write='^amq\.default$' read='^$'
	work="($(alternatives "${queues[@]}"))"
	home="^$work\\.relmq-home"
	((${#partitioned[@]} == 0)) || partitions="|^($(alternatives "${partitioned[@]}"))\\.p[0-9]+\$"
	mapfile -t exchanges < <(printf '%s' "${option[exchange]:-}")
	exchanges+=("${bound[@]}")
	if [[ $2 != consumer && ${#exchanges[@]} -gt 0 ]]; then
		write="^(amq\\.default|$(alternatives "${exchanges[@]}"))\$"
	fi
	case $2 in
	consumer)
		configure="^$work(\\.parked)?\$$partitions"
		read="^$work\$$partitions"
		if ((${#bound[@]} > 0)); then # to make a postponed binding
			read+="|^($(alternatives "${bound[@]}"))\$"
			write+="|^$work\$"
		fi
		;;
	dlx)
		configure="^$work(\\.parked)?\$$partitions"
		if ((${#bound[@]} > 0)); then # a binding reads its exchange, and writes to its queue
			configure+="|^($(alternatives "${bound[@]}"))\$"
			write+="|^$work\$"
		fi
		read=$configure
		;;
	esac
	if [[ $2 != publisher ]]; then # the exchanges that name a queue's database
		configure+="|$home" write+="|$home" read+="|$home"
	fi
	if has 'any(.permissions[]; . == {$user, $vhost, $configure, $write, $read})' --arg user "$1" \
		--arg configure "$configure" --arg write "$write" --arg read "$read"; then
		unchanged "rights of $1"
	else
		change "rights of $1" set_permissions -p "$vhost" -- "$1" "$configure" "$write" "$read"
	fi
}

# Names as a regular expression that fits them and nothing else.
alternatives() {
	printf '%s\n' "$@" | sed 's/[][\\.^$|?*+(){}]/\\&/g' | paste -s -d '|'
}

main "$@"
