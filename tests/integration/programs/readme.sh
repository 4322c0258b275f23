#!/usr/bin/env bash
#
# readme.sh BUILD_DIR - run the steps of docs/TUTORIAL.md as they are written: with step 1a and no broker, and then
# with step 1b and the section "With RabbitMQ". Four things are replaced: ./dev (the test has its build and its
# servers already), the lines that a reader adapts to the servers, the page's fixed port, and sleep.

set -euo pipefail
build=$(realpath -- "$1")
servers=$(realpath -- "$RELMQ_STACK_DIR")
root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../../.." && pwd)
stack=$root/tests/support/stack.sh
work=$(mktemp -d)
mysql_port=$RELMQ_MYSQL_PORT amqp_port=$RELMQ_AMQP_PORT management_port=$RELMQ_MGMT_PORT
unset "${!RELMQ_MYSQL_@}" RELMQ_RABBITMQ_PASSWORD

fail() {
	echo "readme.sh: $*" >&2
	exit 1
}

admin_sql() { "$stack" sql "$servers" -N -B "$@"; }

reset_database() {
	admin_sql -e 'DROP DATABASE IF EXISTS tryout; DROP USER IF EXISTS tryout'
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
		"up --no-broker") tests/support/readme_config.sh .stack/dev .stack/dev --no-broker ;;
		"build release" | down) ;;
		*) exit 2 ;;
		esac
	DEV
	chmod +x "$work/dev"
}

init_with_broker() {
	local adapted="export RABBITMQCTL='$stack ctl $servers' AMQP_PORT=$amqp_port MANAGEMENT_PORT=$management_port"
	sed -n '/^## With RabbitMQ/,/^## /p' "$root/docs/TUTORIAL.md" | awk -v adapted="$adapted" '
		/^```/ { fenced = !fenced; next }
		/^export RABBITMQCTL=/ { $0 = adapted }
		fenced'
}

steps_without() { # STEP
	local adapted="export MYSQL='$stack sql $servers' MYSQL_PORT=$mysql_port"
	sed -n '/^## Five minutes/,/^## /p' "$root/docs/TUTORIAL.md" |
		awk -v without="$1." -v adapted="$adapted" -v servers="$servers" '
		{ gsub(/[$]PWD\/\.stack\/dev/, servers) } # servers in a chroot know only their real path
		/^### / { step = $2 }
		/^```/ { fenced = !fenced; next }
		step == "1b." && /^export MYSQL=/ { $0 = adapted }
		without == "1a." && fenced && / relmq init / { while (/\\$/) getline; $0 = ". ./broker_steps" }
		/^relmq run / { print "use_any_port" }
		/# parked: / { $0 = "is_parked " $0 }
		/^sleep / { $0 = "await result_" ++results }
		fenced && step != without'
}

is_parked() { # COMMAND...
	local said status=0
	said=$("$@") || status=$?
	[[ $status == 4 && $said == *':payload.order_id is missing'*parked* ]] || fail "not parked: $status, $said"
}

use_any_port() {
	local config
	config=$(jq '.serve.port = 0' "$RELMQ_CONFIG")
	echo "$config" >"$RELMQ_CONFIG"
}

# What the tutorial promises after each of its sleeps.
shipments() { admin_sql tryout -e 'SELECT order_id, customer FROM shipments ORDER BY order_id'; }
result_1() { [[ $(shipments) == $'4711\tanna\n4712\tben' ]]; }
result_2() { [[ $(shipments) == $'4711\tanna\n4712\tben\n4713\tcleo' ]]; }

await() { # CONDITION
	local deadline=$((SECONDS + 120))
	until "$1"; do
		((SECONDS < deadline)) || fail "$1 did not come"
		sleep 0.1
	done
}

daemons_have_ended() { [[ -z $(jobs -pr) ]]; }

follow_without() ( # STEP, BROKER
	reset_database
	cd -- "$work"
	rm -rf tryout
	steps_without "$1" >steps
	init_with_broker >broker_steps
	! grep -E 'sudo|\b(3306|1?5672)\b' steps broker_steps || fail "this step would reach the machine's own servers"
	trap 'jobs -pr | xargs -r kill; wait' EXIT
	# shellcheck source=/dev/null
	HOME=$work . ./steps
	result_2 || fail "the steps did not ship all orders"
	[[ $(jq -r .broker "$RELMQ_CONFIG") == "$2" ]] || fail "the broker is not $2"
	await daemons_have_ended
)

trap clean_up EXIT
require_primary_keys ON
make_clone
follow_without 1b none
follow_without 1a rabbitmq
