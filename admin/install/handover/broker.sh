#!/bin/sh
# Prepares RabbitMQ for one service of relmq: its virtual host, accounts and policies. `relmq setup --print broker` has
# printed this script. Save it, and run it with sh where rabbitmqctl works, or name that command in RABBITMQCTL.
#
# rabbitmqctl asks for the password of each new account. Without a terminal, the script reads one line for each account
# below, in that order. An account that exists keeps its password and its other tags.
#
# Print and run the script again when the service's configuration or the broker's version or size has changed. It
# checks everything before its first change, and exits with 2 if it refuses. These options overrule a refusal:
#   --keep        an account keeps the permissions that are not listed below
#   --narrow      an account loses them
#   --same-name   an exchange and another service's queue may have one name, and so share their permissions
#   --adopt       an account that exists, but has no permissions in this virtual host, is this service's
#   --force       relmq's policies and their values replace yours
set -euf

vhost='' service='' priority='' longest_handler_ms='' # @SERVICE@

# --- The rest is the same for every service. ---

tab=$(printf '\t')
newline='
'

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

# The rest of each line that begins with the columns KEY. Fails if there is none.
row() { # LINES KEY
	printf '%s\n' "$1" | key=$2$tab awk '
		index($0 "\t", ENVIRON["key"]) == 1 { print substr($0, length(ENVIRON["key"]) + 1); found = 1 }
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
	permissions='' policies='' operator_policies='' queues=''
	if row "$vhosts" "$vhost" >/dev/null; then
		permissions=$(list list_permissions -p "$vhost")
		policies=$(list list_policies -p "$vhost")
		policies=$(column "$policies" 2-)
		operator_policies=$(list list_operator_policies -p "$vhost")
		operator_policies=$(column "$operator_policies" 2-)
		queues=$(list list_queues -p "$vhost" name type policy arguments)
	fi
}

tags_of() { row "$users" "$1" | tr -d '[],'; }

service_of() { tags_of "$1" | tr ' ' '\n' | sed -n '/^relmq-service-/p' | head -n 1; }

# --- Which pattern fits which name ---

note_account() { # NAME TAG CONFIGURE WRITE READ
	accounts=$accounts$1$newline our_patterns=$our_patterns$3$newline$5$newline
}

note_exchange() { exchanges=$exchanges$1$newline; }

note_policy() { # NAME QUEUE PATTERN OWNER PARTITIONS
	our_queues=$our_queues$(names_of "$2" "$5")$newline
}

names_of() { # QUEUE PARTITIONS
	printf '%s\n' "$1"
	[ "$2" -le 1 ] || seq 0 $(($2 - 1)) | queue=$1 awk '{ print ENVIRON["queue"] ".p" $0 }'
}

# The queues that exist or have a policy of relmq, each after the work queue that it serves, or else after itself.
# A partition is known by its arguments, because another queue may have such a name.
known_queues() {
	printf '%s\n' "$queues" | awk -F '\t' '$1 != "" {
		base = $1
		if ($4 ~ /x-dead-letter-routing-key/ && $4 ~ /x-max-length"[^0-9]*10000[^0-9]/) sub(/\.p[0-9]+$/, "", base)
		else sub(/\.(retry\.[0-9]+[a-z]+|relmq-home.*)$/, "", base)
		print base "\t" $1 }'
	printf '%s\n' "$policies" | awk -F '\t' '
		sub(/^relmq\.work\./, "", $1) { print $1 "\t" $1 "\n" $1 "\t" $1 ".parked" }'
}

# Lines of a side and a name.
list_names() {
	{
		printf '%s' "$our_queues"
		[ -z "$same_name" ] || printf '%s' "$exchanges" | sed "s/\$/$tab$tab/"
		known_queues
	} | awk -F '\t' '
		NF == 1 { ours[$1]; print "ours\t" $1 }
		NF == 3 { shared[$1] }
		NF == 2 && !($1 in ours) && !($2 in shared) { print "theirs\t" $2 }'
}

# A policy with a key that only other types of queue have does not apply to a quorum queue at all.
list_policy_patterns() { # LINES KIND
	printf '%s\n' "$1" | awk -F '\t' -v OFS='\t' -v kind="$2" '
		$3 ~ /^(all|queues|quorum_queues)$/ &&
		$4 !~ /"(ha-mode|queue-mode|queue-master-locator|max-priority|max-age)":/ {
			print "ours", $2, kind, $1, $5, $4 }'
}

# Lines of the side whose names are to be tried, a pattern, its kind, and more about it.
list_patterns() {
	printf '%s' "$our_patterns" | awk '{ print "theirs\t" $0 "\twanted" }'
	printf '%s\n' "$permissions" | awk -F '\t' -v OFS='\t' '
		$2 != "" { print "ours", $2, "account", $1 }
		$4 != "" { print "ours", $4, "account", $1 }'
	list_policy_patterns "$policies" policy
	list_policy_patterns "$operator_policies" operator
}

# Sets $fits to a line for each pattern and each name that it fits: the kind, the name, and the rest of the pattern's
# line. Only the broker reads its patterns exactly. They travel in base64, so that no name can become code.
match_names() {
	fits=''
	[ -n "$permissions$policies$operator_policies$queues" ] || return 0

	# With an option, even -q, the rabbitmqctl of RabbitMQ 4 does not read its input.
	fits=$(
		ctl eval <<-ERLANG
			Rows = fun(Text) -> [binary:split(Line, <<"\t">>, [global])
				|| Line <- binary:split(base64:decode(Text), <<"\n">>, [global, trim_all])] end,
			Names = Rows("$(list_names | base64 | tr -d '\n')"),
			Patterns = Rows("$(list_patterns | base64 | tr -d '\n')"),
			base64:encode(iolist_to_binary(["matched\n" | [[lists:join("\t", [Kind, Name | More]), "\n"]
				|| [Side, Pattern, Kind | More] <- Patterns, [Of, Name] <- Names, Of == Side,
					re:run(Name, Pattern, [{capture, none}]) == match]])).
		ERLANG
	) || refuse "rabbitmqctl eval has failed"
	fits=$(printf '%s\n' "$fits" | sed -n 's/^<<"\(.*\)">>$/\1/p' | base64 -d)
	row "$fits" matched >/dev/null || refuse "rabbitmqctl eval has not answered: RABBITMQCTL must pass its input on"
}

# A permission is for a name, whether that is an exchange's or a queue's.
check_their_queues() {
	queue=$(row "$fits" wanted | head -n 1)
	[ -n "$queue" ] || return 0

	! row "$exchanges" "$queue" >/dev/null ||
		refuse "the permissions on exchange $queue would also open the queue $queue: rename one, or run this with" \
			"--same-name"
	refuse "queue $queue is not this service's, but is named like a partition or another part of one of its queues:" \
		"rename one of them"
}

# Only the policy with the highest priority applies, and of the operator policies too.
check_policies_on() { # QUEUE POLICY
	rival=$(row "$fits" "policy$tab$1" | own=$2 awk -F '\t' -v least="$priority" '
		$1 != ENVIRON["own"] && $2 >= least + 0 { print $1; exit }')
	case $rival in
	'') ;;
	relmq.work.*) refuse "queue $1 is named like a partition of ${rival#relmq.work.}: rename it" ;;
	*)
		refuse "policy $rival would hide $2 on the queue $1: lower its priority below $priority, or narrow its pattern"
		;;
	esac

	harm=$(row "$fits" "operator$tab$1" | sort -t "$tab" -k 2,2nr | own=$2 awk -F '\t' '
		NR == 1 { top = $2 }
		$2 == top && (match($3, /"(message-ttl|expires)":[0-9]+|"overflow":"drop-head"/) ||
			(ENVIRON["own"] ~ /^relmq\.parked\./ && match($3, /"delivery-limit":[0-9]+/))) {
			print $1 " sets " substr($3, RSTART, RLENGTH); exit }')
	[ -z "$harm" ] ||
		refuse "operator policy $harm, so the queue $1 would lose messages: remove that key, or narrow its pattern"
}

# An account without a service's tag that may use the parking queue too is an operator's, or one of provision.sh.
check_accounts_on() { # QUEUE PARKING-QUEUE OWNER
	while IFS= read -r user; do
		if [ -z "$user" ] || row "$accounts" "$user" >/dev/null; then
			continue
		fi
		owner=$(service_of "$user")
		[ "$owner" != "$service" ] || continue

		if row "$fits" "account$tab$2$tab$user" >/dev/null; then
			[ -z "$owner" ] ||
				refuse "queue $1 belongs to the service ${owner#relmq-service-}, whose account $user may use it: take" \
					"it out of one of the two configurations, and if that is the other's, run its script with --narrow"
		elif [ -z "$same_name" ] && { [ "$3" = own ] || [ -n "$owner" ]; }; then
			refuse "account $user could use the queue $1 by a permission that seems meant for an exchange:" \
				"rename one, or run this with --same-name"
		fi
	done <<-USERS
		$(row "$fits" "account$tab$1" | uniq)
	USERS
}

# --- Accounts, exchanges and policies ---

check_account() { # NAME TAG CONFIGURE WRITE READ
	count=$((count + 1)) password=''
	[ -t 0 ] || IFS= read -r password || true
	eval "password_$count=\$password"
	if ! row "$users" "$1" >/dev/null; then
		[ -t 0 ] || [ -n "$password" ] ||
			refuse "the new account $1 needs a password: give it as line $count of the input, or use a terminal"
		return 0
	fi

	owner=$(service_of "$1")
	[ "${owner:-$service}" = "$service" ] ||
		refuse "account $1 belongs to the service ${owner#relmq-service-}: give this one another rabbitmq.user"

	now=$(row "$permissions" "$1") || [ -n "$adopt" ] ||
		refuse "account $1 exists, but not for the virtual host $vhost: print this script with another rabbitmq.user" \
			"or --service; if the account is meant for this service here, run it with --adopt"
	lost=$(beyond "$(column "$now" 1)" "$3")
	lost=${lost:-$(beyond "$(column "$now" 2)" "$4")}
	lost=${lost:-$(beyond "$(column "$now" 3)" "$5")}
	[ -z "$lost" ] || [ -n "$others" ] ||
		refuse "account $1 would lose its permissions on $lost: if another service uses it, print this script with" \
			"another rabbitmq.user or --service; if not, --narrow leaves it what the script lists," \
			"and --keep the rest too"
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

check_exchange() { :; } # see check_their_queues
set_exchange() { :; }   # `relmq setup` creates it

check_policy() { # NAME QUEUE PATTERN OWNER PARTITIONS
	choose_keys "$1"

	while IFS= read -r name; do
		# A foreign queue keeps a policy of its owner's.
		if [ "$4 $name" != "foreign $2" ] || ! row "$queues" "$2" >/dev/null; then
			check_policies_on "$name" "$1"
		fi
		check_accounts_on "$name" "${1#relmq.*.}.parked" "$4"
	done <<-NAMES
		$(names_of "$2" "$5")
	NAMES

	[ -z "$changed" ] || [ -n "$force" ] ||
		refuse "policy $1 has $changed: run this with --force to restore relmq's values"

	if [ "$others" = --narrow ] && [ "$5" -le 1 ] && row "$(known_queues)" "$2$tab$2.p0" >/dev/null; then
		refuse "queue $2 still has partitions: run this with --keep until the restarted consumers have left them," \
			"and \`relmq queue retire --partitions\` or, if they were never used, rabbitmqctl has deleted them"
	fi

	[ "$4" = own ] && now=$(row "$queues" "$2") || return 0
	[ "$(column "$now" 1)" != classic ] || refuse "queue $2 is a classic queue: migrate-to-quorum.sh converts it"
	case $(column "$now" 2) in
	'' | "$1") ;;
	*)
		[ -n "$force" ] ||
			refuse "the keys of policy $(column "$now" 2) would stop applying to the queue $2: run this with --force," \
				"and add those that you need to $1"
		;;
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

# Reads a policy's wanted keys. Sets $keys to its new keys, a line each, and $changed to the values that they replace.
# As with `relmq setup`, a policy keeps your own keys and timeouts.
choose_keys() { # NAME
	now=$(row "$policies" "$1") || true
	keys=$(column "$now" 3 | grep -oE '"[a-z-]+":("([^"\\]|\\.)*"|[^,}]*)') || true
	had=$(column "$now" 4) changed=''
	[ "${had:-$priority}" = "$priority" ] || changed="priority $had"

	while read -r since least key value; do
		had=$(printf '%s\n' "$keys" | sed -n "s/^\"$key\"://p")
		keys=$(printf '%s\n' "$keys" | sed "/^\"$key\":/d")
		if [ "$(number "$version")" -lt "$(number "$since")" ] || [ "$nodes" -lt "$least" ]; then
			continue
		fi

		case $key in
		consumer-timeout) [ "${had:-0}" -le "$longest_handler_ms" ] || value=$had ;;
		consumer-disconnected-timeout) value=${had:-$value} ;;
		*) [ "${had:-$value}" = "$value" ] || changed="${changed:+$changed, }$key $had" ;;
		esac
		keys=$(printf '%s\n"%s":%s' "$keys" "$key" "$value")
	done
}

set_policy() { # NAME QUEUE PATTERN OWNER PARTITIONS
	if [ "$4" = foreign ] && is_left_to_owner "$1" "$2"; then
		printf 'Policy "%s" is not set, because the foreign queue has settings of its own.\n' "$1"
		return
	fi
	choose_keys "$1"

	# A policy keeps its reach over partitions.
	reach=${3%\$}'(\.p[0-9]+)?$'
	[ "$(column "$(row "$policies" "$1")" 1)" = "$reach" ] || reach=$3

	kind=quorum_queues
	[ "$(number "$version")" -ge 312 ] || kind=queues
	ctl set_policy -p "$vhost" --priority "$priority" --apply-to "$kind" -- "$1" "$reach" \
		"{$(printf '%s\n' "$keys" | grep . | paste -s -d , -)}" </dev/null
}

account() { "${step}_account" "$@"; }
exchange() { "${step}_exchange" "$@"; }
policy() { "${step}_policy" "$@"; }

main() {
	others='' same_name='' adopt='' force=''
	for option; do
		case $option in
		--keep | --narrow) others=$option ;;
		--same-name) same_name=$option ;;
		--adopt) adopt=$option ;;
		--force) force=$option ;;
		*) refuse "unknown option $option: the script's first lines name the options" ;;
		esac
	done

	read_broker
	step=note accounts='' our_patterns='' our_queues='' exchanges=''
	wanted
	match_names

	step=check count=0
	wanted
	check_their_queues

	step=set count=0
	row "$vhosts" "$vhost" >/dev/null || ctl add_vhost -- "$vhost" </dev/null
	wanted
	printf 'Done, for RabbitMQ %s on %s node(s). The service can now run relmq setup.\n' "$version" "$nodes"
}

main "$@"
