#!/usr/bin/env bash
#
# with-stack.sh DIR COMMAND [ARGS...] - runs a command with the variables of a stack that no other command is using: the
# stack in DIR or, if that is busy, in DIR.2, DIR.3 and so on. Tests stop and reconfigure servers, so no two share a
# stack. ctest's -j limits the number of stacks.
#
# With RELMQ_STACK_SHARED=yes the command does neither, and shares its stack with others of that kind.
#
# with-stack.sh DIR - stops all these stacks.
set -euo pipefail
stack=$(dirname -- "${BASH_SOURCE[0]}")/stack.sh
base=$1 dir=$1
shift

if (($# == 0)); then
	for each in "$base" "$base".[0-9]*; do
		[[ ! -d $each/run ]] || printf '%s\0' "$each"
	done | xargs -0 -r -n 1 -P 0 "$stack" down # all at once: a broker takes seconds, and mostly waits
	exit
fi

# A server may have ended by itself, and the next command restarts it. Its last words tell that from a test's kill.
tell_of_dead_servers() {
	local name
	for name in $("$stack" status "$dir" | sed -n 's/^\(broker\|mysqld\) stopped$/\1/p'); do
		printf 'stack: %s is not running; it said last: %s\n' "$name" "$(tail -n 1 -- "$dir/log/$name.out")"
		tail -q -n 6 -- "$dir/log/$name".{out,log} || true
	done
}

export RELMQ_STACK_SYNC=${RELMQ_STACK_SYNC:-no} # tests kill processes, never the machine
export RELMQ_STACK_CTL=${RELMQ_STACK_CTL:-lasting}
export RELMQ_STACK_DLX_RESTART=${RELMQ_STACK_DLX_RESTART:-no} # tests delete queues that are milliseconds old

# Only this script holds the lock: a process that the command leaves behind does not inherit the lock.
mkdir -p -- "$(dirname -- "$base")"
use=--exclusive
if [[ ${RELMQ_STACK_SHARED:-} == yes ]]; then
	use=--shared
	# The tests of `relmq adopt` would otherwise switch the second option on and off beside each other.
	options=$'max-connections = 1000\nlog-bin-trust-function-creators = 1\n'
	export RELMQ_STACK_DB_OPTIONS=$options${RELMQ_STACK_DB_OPTIONS:-}
fi
for ((n = 2; ; n++)); do
	exec 8>"$dir.lock"
	! flock -n "$use" 8 || break
	dir=$base.$n
done
# A command that failed may have left an alarm, a limit or a global variable set. A restart clears them.
if [[ $use == --exclusive && -e $dir/spoiled ]]; then
	"$stack" kill-broker "$dir" 8>&-
	"$stack" kill-db "$dir" 8>&-
fi
# The command before may have left a server stopped.
"$stack" up "$dir" 8>&- >/dev/null || { echo "stack: starting the servers in $dir ended with status $?" >&2 && exit 1; }
set -a
# shellcheck source=/dev/null
. "$dir/env"
set +a
# libmysqlclient reads the system's file of authorities for each session, which takes 30 ms. This file is short, and its
# authority has signed no server's certificate.
[[ ! -s $dir/programs ]] || export SSL_CERT_FILE=$dir/tls/other-ca.pem
: >"$dir/spoiled"
STATE_DIRECTORY=$dir/run RELMQ_STACK_DIR=$dir "$@" 8>&- || {
	status=$?
	tell_of_dead_servers >&2
	exit "$status"
}
rm -f -- "$dir/spoiled"
