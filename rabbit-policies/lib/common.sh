# shellcheck shell=bash
#
# lib/common.sh - shared by the scripts: options, calls of rabbitmqctl, and the broker's answers. The .jq files evaluate
# these answers. Sourced, never run.

# Without this option, a failure inside $(...) goes unseen.
shopt -s inherit_errexit

lib=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
me=$(basename -- "$0")

# Exit 2: not done, or the answer is not known (bad usage, no broker); 1 is verify's "differs".
die() {
	printf '%s: %s\n' "$me" "$*" >&2
	exit 2
}

# ------------------------------------------------------------------ options

# Names of options that take a value, that may be given several times (their values are
# lines), and that take none. A script adds its own before it calls parse_options.
valued=(vhost node)
repeated=()
plain=()
declare -A option=()
queues=()

is_one_of() { # WORD LIST...
	local word=$1 other
	shift
	for other in "$@"; do
		[[ $other != "$word" ]] || return 0
	done
	return 1
}

# Takes "--name value" and "--name=value". Any other word is a queue.
parse_options() {
	local name
	while (($# > 0)); do
		case $1 in
		-h | --help)
			usage
			exit 0
			;;
		--)
			shift
			queues+=("$@")
			break
			;;
		--*)
			name=${1%%=*}
			name=${name#--}
			if is_one_of "$name" "${plain[@]}" && [[ $1 != *=* ]]; then
				option[$name]=1
			elif is_one_of "$name" "${valued[@]}" "${repeated[@]}"; then
				if [[ $1 != *=* ]]; then
					(($# > 1)) || die "--$name needs a value"
					set -- "$1=$2" "${@:3}"
				fi
				take_value "$name" "${1#*=}"
			else
				die "unknown option $1 (see --help)"
			fi
			;;
		-?*) die "unknown option $1 (see --help)" ;;
		*) queues+=("$1") ;;
		esac
		shift
	done
	command -v jq >/dev/null || die "jq is needed (apt-get install jq)"
}

take_value() { # NAME VALUE
	if is_one_of "$1" "${repeated[@]}" && [[ -n ${option[$1]:-} ]]; then
		option[$1]+=$'\n'$2
	else
		option[$1]=$2
	fi
}

# The value of an option such as "90m", "1h30m" or "1.5 h" in milliseconds; null if the option was not given.
duration_option() { # NAME
	local ms=null
	if [[ -v option[$1] ]]; then
		ms=$(jq -n --arg text "${option[$1]}" '"([0-9]+(?:[.][0-9]+)?) *(ms|s|m|h|d|w) *" as $part
			| {ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 6048e5} as $units
			| [$text | select(test("\\A(?:\($part))+\\z")) | scan($part) | (.[0] | tonumber) * $units[.[1]]]
			| add // 0 | round')
		[[ $ms != 0 ]] || die "--$1 ${option[$1]}: give a duration, such as 90m or 1h30m"
		[[ $ms =~ ^[0-9]{1,10}$ && $ms -le $((24 * 86400000)) ]] || die "--$1 ${option[$1]}: give 24d at most"
	fi
	printf '%s' "$ms"
}

# Sets $relmq to the program that was installed with these scripts, or else to the one in PATH.
find_relmq() { # WHAT-TO-DO-WITHOUT-IT
	relmq=$lib/../../../../bin/relmq
	[[ $lib == */share/relmq/rabbit-policies/lib && -x $relmq ]] || relmq=$(command -v relmq) ||
		die "relmq is not in PATH: $1"
}

# What `relmq setup --print plan` says of a configuration. Only relmq knows the file's syntax and defaults.
plan_of() { # FILE
	local why
	"$relmq" setup --print plan --config "$1" 2>/dev/null && return
	why=$("$relmq" setup --print plan --config "$1" 2>&1 >/dev/null) || true
	die "$why"
}

# The plan for --config, which names a configuration or a plan.
read_plan() {
	local file=${option[config]} copy
	[[ -r $file ]] || die "$file cannot be read"
	if [[ ! -f $file ]]; then # a pipe can be read only once
		copy=$(mktemp)
		# shellcheck disable=SC2064 # the variable is gone by then
		trap "rm -f -- ${copy@Q}" EXIT
		cat -- "$file" >"$copy"
		file=$copy
	fi

	jq -c -e 'select(.relmq_plan == 1)' "$file" 2>/dev/null && return
	find_relmq "run \`relmq setup --print plan > plan.json\` where it is installed, and give that file as --config"
	plan_of "$file"
}

# Queues and virtual host; both may come from --config. $known is the plan, and $ladders what it says of each queue.
take_queues() {
	local queue
	known='{"vhost": "/", "ladders": [], "exchanges": []}'
	[[ -z ${option[config]:-} ]] || known=$(read_plan)
	vhost=${option[vhost]:-$(jq -r .vhost <<<"$known")}
	ladders=$(jq -c '.ladders as $known | if $ARGS.positional == [] then $known else
		$ARGS.positional | map(. as $queue
			| first(($known[] | select(.queue == $queue)), {$queue, order: true})) end' \
		--args -- "${queues[@]}" <<<"$known")
	[[ -z ${option[partitions]:-} ]] || ladders=$(jq -c 'map(.partitions |= ([., 2] | max))' <<<"$ladders")
	mapfile -t queues < <(jq -r '.[].queue' <<<"$ladders")
	((${#queues[@]} > 0)) || {
		[[ -z ${option[config]:-} ]] || die "${option[config]} names no queue: list them in consumer.queues"
		usage >&2
		exit 2
	}
	for queue in "${queues[@]}"; do
		[[ -n $queue ]] || die "a queue's name is empty"
		# 255 bytes is AMQP's limit for a name; the parking queue and the partitions add to it.
		(($(printf '%s' "$queue" | wc -c) <= 240)) || die "queue name too long: $queue"
	done
}

# -------------------------------------------------------------- rabbitmqctl

# The command that reaches rabbitmqctl, as words.
#
# Debian's /usr/sbin/rabbitmqctl passes root's arguments through a second shell
# with only double quotes escaped, which expands $ and ` and eats backslashes in
# a policy. The server's own script below /usr/lib gets them as they are; root
# runs it as the user whose Erlang cookie opens the node.
find_ctl() {
	local own=/usr/lib/rabbitmq/bin/rabbitmqctl home=/var/lib/rabbitmq
	if [[ -n ${RABBITMQCTL:-} ]]; then
		read -r -a ctl <<<"$RABBITMQCTL"
	elif [[ -x $own ]]; then
		ctl=("$own")
		if ((EUID == 0)) && [[ -f $home/.erlang.cookie ]] && id rabbitmq >/dev/null 2>&1; then
			# From a folder that this user may read: Erlang complains of others, also in its output.
			ctl=(runuser -u rabbitmq -- env -C "$home" "HOME=$home" "$own")
		fi
	else
		ctl=(rabbitmqctl)
	fi
	command -v "${ctl[0]}" >/dev/null || die "${ctl[0]} not found: put rabbitmqctl in PATH, or name it in RABBITMQCTL"
	ctl_bare=("${ctl[@]}")
	if [[ -n ${option[node]:-} ]]; then
		ctl+=(-n "${option[node]}")
		ctl_bare=(env "RABBITMQ_NODENAME=${option[node]}" "${ctl_bare[@]}")
	fi
}

# Run rabbitmqctl. Its output is left in $answer; a failure ends the script with
# one line that holds the line in which rabbitmqctl says why.
ask() {
	local code=0 why
	try "$@" || code=$?
	((code != 0)) || return 0
	why=$(grep -m 1 -iE 'unable to|error|does not exist|not found|refused|denied' "$tmp/stderr" ||
		head -n 1 "$tmp/stderr")
	case $code in
	69 | 75 | 126 | 127)
		die "RabbitMQ${option[node]:+ node ${option[node]}} cannot be reached (exit $code): ${why:-no reason given}"
		;;
	*) die "rabbitmqctl $1 failed (exit $code): ${why:-no reason given}" ;;
	esac
}

# Like ask, but the caller judges the exit status. Standard input, such as a password, comes in $input, because
# arguments show in the process list. RabbitMQ 4 decides by the number of arguments whether a command reads its input,
# so such a call has no options, not even the node's name.
try() {
	if [[ -z ${input:-} ]]; then
		answer=$("${ctl[@]}" -q -t 60 "$@" 2>"$tmp/stderr" </dev/null)
	else
		[[ -z ${RABBITMQCTL:-} || -z ${option[node]:-} ]] ||
			die "--node and RABBITMQCTL do not go together here: name the node in RABBITMQCTL's environment"
		answer=$("${ctl_bare[@]}" "$@" 2>"$tmp/stderr" <<<"$input")
	fi
}

# Runs a command that changes WHAT, or with --dry-run prints the command.
change() { # WHAT COMMAND...
	local what=$1
	shift
	if [[ -n ${option[dry-run]:-} ]]; then
		printf '%s: would run: rabbitmqctl %s\n' "$what" "${*@Q}"
		return
	fi
	ask "$@"
	printf '%s: set\n' "$what"
}

# Adds the queues, bindings and policies of the JSON in $input. In RabbitMQ 4.0.0 to 4.0.5 import_definitions hangs, so
# the script calls the function behind that command.
add_definitions() { # WHAT
	if is_since 4.0 && ! is_since 4.1; then
		input="ok = rabbit_definitions:import_raw(base64:decode(\"$(base64 -w 0 <<<"$input")\"))."
		change "$1" eval
	else
		change "$1" import_definitions
	fi
	input=
}

# Finds the broker and saves its definitions, without passwords. Definitions have the same form in all versions.
connect() {
	tmp=$(mktemp -d)
	trap 'rm -rf -- "$tmp"' EXIT
	find_ctl
	# Each call takes most of a second, so both run at once. A failed export is repeated to get the reason.
	"${ctl[@]}" -q -t 60 export_definitions - </dev/null >"$tmp/exported" 2>/dev/null &
	ask cluster_status --formatter json
	printf '%s' "$answer" >"$tmp/cluster"
	nodes=${option[nodes]:-$(jq '.disk_nodes | length' "$tmp/cluster")}
	[[ $nodes =~ ^[1-9][0-9]*$ ]] || die "--nodes $nodes: give a number, 1 or 3"
	# While a cluster is upgraded, what the oldest node understands counts.
	version=$(jq -r '[.versions[].rabbitmq_version]
		| min_by(split(".") | map(tonumber? // 0)) // empty' "$tmp/cluster") || true
	[[ -n $version ]] || die "rabbitmqctl cluster_status does not name the server's version"
	if ! wait $!; then
		ask export_definitions -
		printf '%s' "$answer" >"$tmp/exported"
	fi
	jq -c 'del(.users[]?.password_hash)' "$tmp/exported" >"$tmp/definitions" 2>/dev/null || : >"$tmp/definitions"
	rm -f -- "$tmp/exported"
	jq -s -e '.[0] | all(.vhosts, .queues, .policies, .bindings; type == "array")' "$tmp/definitions" >/dev/null ||
		die "rabbitmqctl export_definitions gave an incomplete answer: try again"
	jq -r --arg me "$me" '(.disk_nodes - (.versions | keys))[]
		| "\($me): node \(.) does not answer: its version is not known, and is not taken into account"' \
		"$tmp/cluster" >&2
	printf '[]' >"$tmp/queues"
}

need_vhost() {
	jq -e --arg name "$vhost" 'any(.vhosts[]; .name == $name)' "$tmp/definitions" >/dev/null ||
		die "there is no virtual host $vhost"
}

# Saves the state of the queues. Older servers do not report the effect of operator policies; broker.jq works it out.
collect_queues() {
	local columns=(name type policy arguments messages consumers members online state)
	if is_since 3.12; then
		columns+=(effective_policy_definition)
	fi
	ask list_queues -p "$vhost" "${columns[@]}" --formatter json
	printf '%s' "${answer:-[]}" >"$tmp/queues"
}

# The lowest consumer_timeout of the running nodes in milliseconds, or "none"; null until it has been asked for.
# Erlang sorts numbers before atoms.
node_timeout=null
collect_node_timeout() {
	ask eval '{Values, []} = rpc:multicall(rabbit_nodes:all_running(), application, get_env,
		[rabbit, consumer_timeout, undefined], 30000), lists:min(Values).'
	case $answer in
	undefined | false | infinity) node_timeout='"none"' ;;
	'' | *[!0-9]*) die "the broker's consumer_timeout is not known: rabbitmqctl eval answers \"${answer%%$'\n'*}\"" ;;
	*) node_timeout=$answer ;;
	esac
}

# Runs NAME.jq over the saved answers. broker.jq lists the variables.
evaluate() { # NAME JQ-OPTIONS...
	local name=$1
	shift
	jq -n -r --arg vhost "$vhost" --arg version "$version" --argjson nodes "$nodes" --argjson ladders "$ladders" \
		--slurpfile cluster "$tmp/cluster" --slurpfile definitions "$tmp/definitions" --slurpfile queues "$tmp/queues" \
		--slurpfile kinds <(cat -- "$lib"/../{work,parked}.json) --argjson node_timeout "$node_timeout" "$@" \
		"$(cat -- "$lib"/{broker,policy,"$name"}.jq)" || die "what rabbitmqctl says could not be read"
}

# Is the server at least of this version?
is_since() { # MAJOR.MINOR
	local have
	IFS=. read -r -a have <<<"$version"
	((have[0] * 1000 + ${have[1]%%[!0-9]*} >= ${1%%.*} * 1000 + ${1#*.}))
}
