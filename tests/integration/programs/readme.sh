#!/usr/bin/env bash
#
# readme.sh BUILD_DIR - run the steps of README.md as they are written, once with step 1a and once with step 1b.
# Four things are replaced: ./dev (the test has its build and its servers already), the line that a reader adapts
# to the servers, the page's fixed port, and sleep.

set -euo pipefail
build=$(realpath -- "$1")
servers=$(realpath -- "$RELMQ_STACK_DIR")
root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../../.." && pwd)
stack=$root/tests/support/stack.sh
work=$(mktemp -d)
unset RELMQ_MYSQL_PASSWORD RELMQ_RABBITMQ_PASSWORD

fail() {
	echo "readme.sh: $*" >&2
	exit 1
}

admin_sql() { "$stack" sql "$servers" -N -B "$@"; }

reset_database() {
	admin_sql -e 'DROP DATABASE IF EXISTS tryout; DROP USER IF EXISTS tryout;
		DROP DATABASE IF EXISTS relmq; CREATE DATABASE relmq CHARACTER SET utf8mb4'
}

# As on hosted servers. MariaDB reads the first name, and MySQL the second.
require_primary_keys() { # ON|DEFAULT
	admin_sql -e "SET GLOBAL /*M! innodb_force_primary_key */ /*!80013 sql_require_primary_key */ = $1"
}

clean_up() {
	require_primary_keys DEFAULT
	rm -rf -- "$work" "$servers"/{relmq.json,mysql.password,rabbitmq.password}
	reset_database
	"$stack" ctl "$servers" -q delete_vhost tryout || true
	"$stack" ctl "$servers" -q delete_user tryout || true
}

# What the steps use of a clone.
make_clone() {
	mkdir "$work/build" "$work/.stack"
	ln -s "$root/tests" "$work"
	ln -s "$build" "$work/build/release"
	ln -s "$servers" "$work/.stack/dev"
	cat >"$work/dev" <<-'DEV'
		#!/bin/sh
		case "$*" in
		up) tests/support/readme_config.sh .stack/dev .stack/dev ;;
		"build release" | down) ;;
		*) exit 2 ;;
		esac
	DEV
	chmod +x "$work/dev"
}

steps_without() { # STEP
	local adapted="export MYSQL='$stack sql $servers' RABBITMQCTL='$stack ctl $servers'"
	adapted+=" MYSQL_PORT=$RELMQ_MYSQL_PORT AMQP_PORT=$RELMQ_AMQP_PORT MANAGEMENT_PORT=$RELMQ_MGMT_PORT"
	sed -n '/^## Five minutes/,/^## /p' "$root/README.md" |
		awk -v without="$1." -v adapted="$adapted" -v servers="$servers" '
		{ gsub(/[$]PWD\/\.stack\/dev/, servers) } # servers in a chroot know only their real path
		/^### / { step = $2 }
		/^```/ { fenced = !fenced; next }
		/^export MYSQL=/ { $0 = adapted }
		/^relmq run / { print "use_any_port" }
		/^sleep / { $0 = "await result_" ++results }
		fenced && step != without'
}

use_any_port() {
	local config
	config=$(jq '.serve.port = 0' "$RELMQ_CONFIG")
	echo "$config" >"$RELMQ_CONFIG"
}

# What the README promises after each of its sleeps.
shipments() { admin_sql "$database" -e 'SELECT order_id, customer FROM shipments ORDER BY order_id'; }
result_1() { [[ $(shipments) == $'4711\tanna' ]]; }
result_2() { [[ $(relmq-dlx list) == *order-4712*JSON* ]]; }
result_3() { [[ $(shipments) == $'4711\tanna\n4712\tben' ]]; }

await() { # CONDITION
	local deadline=$((SECONDS + 120))
	until "$1"; do
		((SECONDS < deadline)) || fail "$1 did not come in database $database"
		sleep 0.1
	done
}

daemons_have_ended() { [[ -z $(jobs -pr) ]]; }

follow_without() ( # STEP, DATABASE
	database=$2
	cd -- "$work"
	steps_without "$1" >steps
	! grep -E 'sudo|\b(3306|1?5672)\b' steps || fail "this step would reach the machine's own servers"
	trap 'jobs -pr | xargs -r kill; wait' EXIT
	shopt -s expand_aliases
	# shellcheck source=/dev/null
	HOME=$work . ./steps
	result_3 || fail "the steps did not ship both orders"
	await daemons_have_ended
)

trap clean_up EXIT
reset_database
require_primary_keys ON
make_clone
follow_without 1b relmq
follow_without 1a tryout
