#!/usr/bin/env bash
#
# inside.sh [COMMAND...] - runs all checks, or one command, in a system that compat.sh has made.
#
# The result goes to build/compat as table cells: the versions that the system reports, and the summary of each run.

# This script is process 1 of its system: the script must stay alive and reap orphans.
set -uo pipefail
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." || exit
trap 'exit 130' INT
trap 'exit 143' TERM

if (($# > 0)); then
	"$@"
	exit
fi

first_number() { grep -oE '[0-9]+(\.[0-9]+)+' | head -n 1; }

versions() {
	local server library
	printf 'RabbitMQ %s, ' "$(HOME=/tmp /usr/lib/rabbitmq/bin/rabbitmqctl version 2>/dev/null | first_number)"
	server=$(mariadbd --version 2>/dev/null) && printf 'MariaDB %s, ' "$(first_number <<<"$server")"
	[[ -n $server ]] || printf 'MySQL %s, ' "$(mysqld --version | sed 's/.*Ver//' | first_number)"
	library=$(pkg-config --modversion libmariadb 2>/dev/null) && printf 'libmariadb %s, ' "$library"
	[[ -n $library ]] || printf 'libmysqlclient %s, ' "$(mysql_config --version)"
	printf 'rabbitmq-c %s, gcc %s' "$(pkg-config --modversion librabbitmq)" \
		"$(PATH=$(cmake/toolchain.sh) cc -dumpfullversion)"
}

# Runs a command, and prints its summary if the command succeeds.
outcome() { # NAME COMMAND...
	local log=build/compat.$1.log status=0
	shift
	"$@" 2>&1 | tee "$log" >&2 || status=1
	((status == 0)) || printf 'FAILED: '
	grep -v '^$' "$log" | tail -n 1 | sed 's/^ *[0-9]* s  //; s/|/\\|/g'
}

fault_run() {
	local result=.stack/fault/run.json status=0
	rm -f "$result"
	./dev fault --seconds 60 --nodes 3 --seed 3 || status=1
	jq -r '[.wrong | to_entries[] | select(.value > 0) | "\(.value) \(.key)"] as $wrong
		| "\(.numbers.messages) messages, \(.faults | length) faults, "
		+ (if $wrong == [] then "nothing wrong" else $wrong | join(", ") end)' "$result"
	return "$status"
}

mkdir -p build
# Each command must install what it needs by itself, so the one that needs least goes first.
demo=$(outcome demo ./dev demo)
tests=$(outcome test ./dev test --all)
printf ' %s |' "$(versions)" "$tests" "$demo" "$(outcome fault fault_run)" >build/compat.new
mv build/compat.new build/compat
