#!/bin/sh
# Prepares RabbitMQ for one service of relmq: its virtual host, accounts and policies. `relmq setup --print broker` has
# printed this script. Save it, and run it with sh where rabbitmqctl works, or name that command in RABBITMQCTL.
#
# rabbitmqctl asks for the password of each new account. Without a terminal, the script reads one line for each account
# below, in that order. An account that exists keeps its password and its other tags.
#
# Print and run the script again when the service's configuration or the broker's version or size has changed. It
# checks everything before its first change, and exits with 2 if it refuses. Three options overrule a refusal:
#   --keep        an account keeps the permissions that are not listed below
#   --narrow      an account loses them
#   --same-name   an exchange and another service's queue may have one name, and so share their permissions
set -euf

vhost='' service='' priority='' longest_handler_ms='' # @SERVICE@

# --- The rest is the same for every service. ---

tab=$(printf '\t')

refuse() {
	printf '%s: nothing was changed: %s\n' "$0" "$*" >&2
	exit 2
}

# Debian's /usr/sbin/rabbitmqctl passes root's arguments through a second shell, which would run what a name contains.
ctl() {
	own=/usr/lib/rabbitmq/bin/rabbitmqctl home=/var/lib/rabbitmq
	if [ -z "${RABBITMQCTL:-}" ] && [ "$(id -u) $(command -v rabbitmqctl)" = '0 /usr/sbin/rabbitmqctl' ] &&
		grep -qs CMDLINE /usr/sbin/rabbitmqctl; then
		runuser -u rabbitmq -- env -C "$home" "HOME=$home" "$own" "$@"
	else
		${RABBITMQCTL:-rabbitmqctl} "$@"
	fi
}

list() { ctl -q "$@" --no-table-headers </dev/null || refuse "rabbitmqctl $1 has failed"; }

# The rest of the line that begins with the columns KEY. Fails if there is none.
row() { # LINES KEY
	printf '%s\n' "$1" | key=$2$tab awk '
		index($0 "\t", ENVIRON["key"]) == 1 { print substr($0, length(ENVIRON["key"]) + 1); found = 1; exit }
		END { exit !found }'
}

column() { printf '%s\n' "$1" | cut -f "$2"; }

# The alternatives of the first pattern that the second one lacks.
beyond() {
	printf '%s\n' "$1" | tr '|' '\n' | other=$2 awk '
		$0 != "" && $0 != "^$" && !index("|" ENVIRON["other"] "|", "|" $0 "|")' | paste -s -d '|' -
}

# A version such as 3.12 as a number, 312.
number() { echo $((${1%.*} * 100 + ${1#*.})); }

read_broker() {
	cluster=$(ctl -q cluster_status --formatter json </dev/null) || refuse "rabbitmqctl cluster_status has failed"
	versions=$(printf '%s' "$cluster" | grep -o '"rabbitmq_version": *"[0-9]*\.[0-9]*' | sed 's/.*"//')
	members=$(printf '%s' "$cluster" | grep -o '"disk_nodes": *\[[^]]*' | tr ',' '\n' | grep -c @ || true)
	[ "$members" -gt 0 ] || refuse "rabbitmqctl cluster_status names no node"
	[ "$(printf '%s\n' "$versions" | grep -c .)" -ge "$members" ] ||
		refuse "a node does not say its version: run this again when all nodes answer"

	# A key of a later version can do harm: before 4.0, the delivery limit -1 means 0.
	oldest=$(printf '%s\n' "$versions" | sort -t . -k 1,1n -k 2,2n | head -n 1)
	version=${version:-$oldest} nodes=${nodes:-$members}
	[ "$(number "$oldest")" -ge 310 ] || refuse "relmq needs RabbitMQ 3.10 or later, but a node has $oldest"
	[ "$version" = "$oldest" ] ||
		refuse "this script is for RabbitMQ $version, but a node has $oldest: print it without --rabbitmq"

	users=$(list list_users)
	vhosts=$(list list_vhosts name)
	permissions='' policies='' queues=''
	if row "$vhosts" "$vhost" >/dev/null; then
		permissions=$(list list_permissions -p "$vhost")
		policies=$(list list_policies -p "$vhost")
		policies=$(column "$policies" 2-)
		queues=$(list list_queues -p "$vhost" name type policy arguments)
	fi
}

tags_of() { row "$users" "$1" | tr -d '[],'; }

check_account() { # NAME TAG CONFIGURE WRITE READ
	count=$((count + 1)) accounts=$accounts$1$tab password=''
	[ -t 0 ] || IFS= read -r password || true
	eval "password_$count=\$password"
	[ -t 0 ] || [ -n "$password" ] || row "$users" "$1" >/dev/null ||
		refuse "the new account $1 needs a password: give it as line $count of the input, or use a terminal"

	for tag in $(tags_of "$1"); do
		case $tag in
		"$service") ;;
		relmq-service-*)
			refuse "account $1 belongs to the service ${tag#relmq-service-}: give this one another rabbitmq.user"
			;;
		esac
	done

	now=$(row "$permissions" "$1") || return 0
	lost=$(beyond "$(column "$now" 1)" "$3")
	lost=${lost:-$(beyond "$(column "$now" 2)" "$4")}
	lost=${lost:-$(beyond "$(column "$now" 3)" "$5")}
	[ -z "$lost" ] || [ -n "$others" ] ||
		refuse "account $1 would lose its permissions on $lost: if another service uses it, print this script with" \
			"another rabbitmq.user or --service; if not, run it with --keep or --narrow"
}

# The pattern for one permission of an account.
pattern() { # NOW WANTED
	added=$(beyond "$2" "$1")
	if [ "$others" = --keep ] && [ -n "$(beyond "$1" "$2")" ]; then
		printf '%s' "$1${added:+|$added}"
	else
		printf '%s' "$2"
	fi
}

set_account() { # NAME TAG CONFIGURE WRITE READ
	count=$((count + 1))
	if row "$users" "$1" >/dev/null; then
		printf 'Account "%s" exists, and keeps its password.\n' "$1"
	elif [ -t 0 ]; then
		trap 'stty echo' EXIT # rabbitmqctl would show what is typed
		trap 'exit 130' INT
		stty -echo
		ctl add_user "$1"
		stty echo
	else
		eval "printf '%s\n' \"\$password_$count\"" | ctl add_user "$1"
	fi

	# shellcheck disable=SC2046 # a word for each tag
	ctl set_user_tags "$1" $(printf '%s\n' $(tags_of "$1") "$2" "$service" | sort -u) </dev/null

	now=$(row "$permissions" "$1") || true
	ctl set_permissions -p "$vhost" -- "$1" "$(pattern "$(column "$now" 1)" "$3")" \
		"$(pattern "$(column "$now" 2)" "$4")" "$(pattern "$(column "$now" 3)" "$5")" </dev/null
}

# A permission is for a name, whether that is an exchange's or a queue's.
check_exchange() { # NAME
	[ -z "$same_name" ] || return 0
	if row "$queues" "$1" >/dev/null || row "$policies" "relmq.work.$1" >/dev/null; then
		refuse "the permissions on exchange $1 would also open the queue $1: rename one, or run this with --same-name"
	fi
}

set_exchange() { :; } # `relmq setup` creates it

check_policy() { # NAME QUEUE PATTERN OWNER
	cat >/dev/null
	[ "$4" = own ] || return 0

	# Whoever may read or configure this name, but not the parking queue, was given it for an exchange.
	stranger=$(printf '%s\n' "$permissions" | queue=${3%\$} accounts=$accounts awk -F '\t' '
		BEGIN { queue = ENVIRON["queue"]; sub(/\(\\\.p\[0-9\]\+\)\?$/, "", queue) }
		index(ENVIRON["accounts"], "\t" $1 "\t") { next }
		queue !~ /\\\.parked$/ { all = "|" $2 "|" $4 "|" }
		index(all, "|" queue "$|") && !index(all, "|" queue "\\.parked$|") { print $1; exit }')
	[ -z "$stranger" ] || [ -n "$same_name" ] ||
		refuse "account $stranger could use the queue $2 by a permission that seems meant for an exchange:" \
			"rename one, or run this with --same-name"

	now=$(row "$queues" "$2") || return 0
	[ "$(column "$now" 1)" != classic ] || refuse "queue $2 is a classic queue: migrate-to-quorum.sh converts it"
	case $(column "$now" 2) in
	'' | "$1") ;;
	*) refuse "policy $1 would compete with $(column "$now" 2) for the queue $2: set it with apply.sh first" ;;
	esac
}

# Another program's quorum queue keeps its own policy, dead-letter target and limit.
is_left_to_owner() { # POLICY QUEUE
	case $(row "$queues" "$2") in
	"quorum$tab$1$tab"*) false ;;
	"quorum$tab$tab"*x-dead-letter-* | "quorum$tab$tab"*x-max-length*) true ;;
	"quorum$tab$tab"*) false ;;
	quorum*) true ;;
	*) false ;;
	esac
}

# As with `relmq setup`, a policy keeps your own keys and timeouts, and its reach over partitions.
set_policy() { # NAME QUEUE PATTERN OWNER
	if [ "$4" = foreign ] && is_left_to_owner "$1" "$2"; then
		printf 'Policy "%s" is not set, because the foreign queue has settings of its own.\n' "$1"
		return
	fi

	now=$(row "$policies" "$1") || true
	reach=${3%\$}'(\.p[0-9]+)?$'
	[ "$(column "$now" 1)" = "$reach" ] || reach=$3
	keys=$(column "$now" 3 | grep -oE '"[a-z-]+":("([^"\\]|\\.)*"|[^,}]*)') || true

	while read -r since least key value; do
		had=$(printf '%s\n' "$keys" | sed -n "s/^\"$key\"://p")
		keys=$(printf '%s\n' "$keys" | sed "/^\"$key\":/d")
		if [ "$(number "$version")" -lt "$(number "$since")" ] || [ "$nodes" -lt "$least" ]; then
			continue
		fi

		case $key in
		consumer-timeout) [ "${had:-0}" -le "$longest_handler_ms" ] || value=$had ;;
		consumer-disconnected-timeout) value=${had:-$value} ;;
		esac
		keys=$(printf '%s\n"%s":%s' "$keys" "$key" "$value")
	done

	kind=quorum_queues
	[ "$(number "$version")" -ge 312 ] || kind=queues
	ctl set_policy -p "$vhost" --priority "$priority" --apply-to "$kind" -- "$1" "$reach" \
		"{$(printf '%s\n' "$keys" | grep . | paste -s -d , -)}" </dev/null
}

account() { "${step}_account" "$@"; }
exchange() { "${step}_exchange" "$@"; }
policy() { "${step}_policy" "$@"; }

main() {
	others='' same_name=''
	for option; do
		case $option in
		--keep | --narrow) others=$option ;;
		--same-name) same_name=$option ;;
		*) refuse "unknown option $option: the script's first lines name the options" ;;
		esac
	done

	read_broker
	step=check count=0 accounts=$tab
	wanted

	step=set count=0
	row "$vhosts" "$vhost" >/dev/null || ctl add_vhost -- "$vhost" </dev/null
	wanted
	printf 'Done, for RabbitMQ %s on %s node(s). The service can now run relmq setup.\n' "$version" "$nodes"
}

main "$@"
