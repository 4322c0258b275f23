#!/usr/bin/env bash
#
# stack.sh - a private MySQL-compatible server and a private RabbitMQ node.
#
# The one place that starts and stops servers, for tests, the demo, the
# benchmarks and ./dev up. Everything a stack owns lies below one directory;
# it listens on loopback only (127.0.0.1, and ::1 where there is one); the system's own services are never touched.
# The caller creates relmq's tables and queues.
#
# DIR/env        what a program needs to connect (KEY=VALUE, mode 0600)
# DIR/log/       mysqld.log, broker.log and what the servers print at start
# DIR/run/       pid files, the admin client's option file, the lock
# DIR/mysql/     data of mariadbd or mysqld
# DIR/tls/       certificates, see stack/tls.sh
# DIR/broker/    data, configuration and Erlang cookie of the RabbitMQ node
# DIR/root       the chroot the servers live in, if any (see RELMQ_STACK_ROOT)
# DIR/programs   the folder that their programs come from, if any (see RELMQ_STACK_PROGRAMS)

set -euo pipefail

usage() {
	cat <<'USAGE'
usage: stack.sh COMMAND DIR [ARGS...]

  up DIR              start both servers and wait until they answer
  up-db DIR           the same without a broker
  down DIR            stop them; data and ports are kept for the next up
  wipe DIR            down, and remove DIR
  status DIR          what runs; exit 0 if both do, else 1
  env DIR             print the connection settings, for: . <(stack.sh env DIR)

  stop-broker DIR     clean stop       stop-db DIR
  start-broker DIR    same port, data  start-db DIR
  restart-broker DIR  stop and start   restart-db DIR
  kill-broker DIR     SIGKILL          kill-db DIR

  ctl DIR ARGS...     rabbitmqctl against this node; queues: rabbitmq-queues
  sql DIR [ARGS...]   database client as the administrator, on the socket
  dump DIR [ARGS...]  mysqldump or mariadb-dump, in the same way

Environment:
  RELMQ_STACK_PROGRAMS  a new stack takes its servers from this folder: bin/mysqld or bin/mariadbd,
                       and sbin/ or lib/rabbitmq/sbin/rabbitmq-server. If one of the two is not
                       there, it is the system's. tests/compat/conda-servers.sh makes such a folder.
  RELMQ_STACK_ROOT     `up` of a new stack only: run both servers inside this
                       chroot (as root); tests/compat/newest-servers.sh makes one.
  RELMQ_STACK_PEER     `up` of a new stack only: no database, and a node that can join
                       the cluster of the stack in this folder.
  RELMQ_STACK_DB_OPTIONS  more lines for the database's my.cnf, at each of its starts
  RELMQ_STACK_SYNC     "no": the servers do not wait for the disk (with libeatmydata). What they
                       wrote survives kill -9, but not a crash of the machine.
  RELMQ_STACK_CTL      "lasting": calls of ctl whose standard input is /dev/null share one VM
  RELMQ_STACK_DLX_RESTART  "no": the broker restarts no dead-letter worker; see stack/dlx_restart.erl
  RELMQ_STACK_TIMEOUT  seconds to wait for a server (default 120)
USAGE
}

say() { printf 'stack: %s\n' "$*"; }
die() {
	printf 'stack: %s\n' "$*" >&2
	exit 1
}

timeout_s=${RELMQ_STACK_TIMEOUT:-120}

here=${BASH_SOURCE[0]}
[[ $here == /* ]] || here=$PWD/$here
here=${here%/*}
# shellcheck source=stack/place.sh
. "$here/stack/place.sh"
# shellcheck source=stack/programs.sh
. "$here/stack/programs.sh"
# shellcheck source=stack/process.sh
. "$here/stack/process.sh"
# shellcheck source=stack/tls.sh
. "$here/stack/tls.sh"
# shellcheck source=stack/database.sh
. "$here/stack/database.sh"
# shellcheck source=stack/broker.sh
. "$here/stack/broker.sh"
# shellcheck source=stack/ctl.sh
. "$here/stack/ctl.sh"

# Starts both servers, then waits for both. A running server that answers is kept; one that does not answer is replaced.
cmd_up() { # up|up-db
	local try need_db=1 need_broker=1
	umask 077
	if [[ ! -f $dir/env && -n ${RELMQ_STACK_ROOT:-} ]]; then
		choose_root "$RELMQ_STACK_ROOT"
	fi
	choose_programs
	mkdir -p "$log" "$run" "$broker"
	lock
	find_programs "$1"
	[[ -f $dir/env ]] || create
	load
	make_certificates

	if is_peer || { recover_pid mysqld && db_answers; }; then need_db=; fi
	if [[ $1 == up-db ]] || broker_runs; then need_broker=; fi
	if [[ -z $need_db$need_broker ]]; then
		say "already running: $(summary "$1")"
		return 0
	fi

	for ((try = 1; try <= 5; try++)); do
		if [[ -n $need_broker ]]; then
			destroy broker
			destroy epmd
			if ((try > 1)) || broker_port_taken; then
				destroy ctl # the lasting VM would go on asking the old port of epmd
				pick_broker_ports
			fi
			write_broker_files
			spawn_broker
		fi
		if [[ -n $need_db ]]; then
			stop mysqld
			if ((try > 1)) || listening "$RELMQ_MYSQL_PORT"; then
				pick_db_port
			fi
			write_db_files
			spawn_db
		fi
		write_env
		if [[ -n $need_db ]] && await_db; then need_db=; fi
		if [[ -n $need_broker ]] && await_broker; then need_broker=; fi
		if [[ -z $need_db$need_broker ]]; then
			say "up: $(summary "$1")"
			return 0
		fi
	done
	die "no free ports after $((try - 1)) attempts"
}

summary() { # up|up-db
	if [[ $1 == up-db ]]; then
		printf '%s on port %s' "$(basename "$mysqld")" "$RELMQ_MYSQL_PORT"
		return
	fi
	is_peer || printf '%s on port %s, ' "$(basename "$mysqld")" "$RELMQ_MYSQL_PORT"
	printf 'RabbitMQ on port %s (management %s)' "$RELMQ_AMQP_PORT" "$RELMQ_MGMT_PORT"
}

# Every wait below has a limit. An incomplete stack, left by a killed `up`, is stopped too.
cmd_down() {
	if [[ ! -d $run ]]; then
		say "nothing at $dir"
		return 0
	fi
	lock
	destroy ctl
	stop broker 40
	stop mysqld 40
	stop epmd 5
	say "down: $dir"
}

cmd_wipe() {
	local real
	cmd_down
	# Only a folder that looks like a stack is removed.
	if [[ -f $run/lock && -d $log ]]; then
		real=$(cd -- "$dir" && pwd -P)
		if [[ -f $dir/env ]]; then
			load
			rm -f -- "$RELMQ_MYSQL_SOCKET"
		fi
		release_ports
		rm -rf -- "$real"
		rm -f -- "$dir" 2>/dev/null || true
	fi
}

cmd_status() {
	local name pid all=0
	for name in mysqld broker epmd; do
		if pid=$(pid_of "$name"); then
			printf '%s running, pid %s\n' "$name" "$pid"
		else
			printf '%s stopped\n' "$name"
			all=1
		fi
	done
	printf 'database port %s, AMQP port %s, management port %s\n' \
		"$RELMQ_MYSQL_PORT" "$RELMQ_AMQP_PORT" "$RELMQ_MGMT_PORT"
	return "$all"
}

main() {
	local command=${1:-}
	case $command in
	-h | --help | help)
		usage
		return 0
		;;
	up | up-db | down | wipe | status | env | ctl | queues | sql | dump | \
		stop-broker | start-broker | restart-broker | kill-broker | stop-db | start-db | restart-db | kill-db) ;;
	*)
		usage >&2
		return 2
		;;
	esac
	if (($# < 2)); then
		usage >&2
		return 2
	fi
	if [[ $command == up* ]]; then
		locate "$2" create
	else
		locate "$2"
	fi
	shift 2

	case $command in
	up | up-db)
		cmd_up "$command"
		return
		;;
	down)
		cmd_down
		return
		;;
	wipe)
		cmd_wipe
		return
		;;
	esac

	load
	case $command in
	env | status) ;;
	ctl | queues | sql | dump) find_programs "$command" ;;
	*)
		[[ ${RELMQ_STACK_SHARED:-} != yes ]] || die "$command would harm other tests: this case cannot be a quick one"
		find_programs "$command"
		umask 077
		lock
		;;
	esac

	case $command in
	env) cat -- "$dir/env" ;;
	status) cmd_status ;;
	ctl) ctl "$@" ;;
	queues) rabbit_tool rabbitmq-queues "$@" ;;
	sql) sql "$@" ;;
	dump) dump "$@" ;;
	stop-broker) stop broker 40 ;;
	kill-broker)
		poll 5 new_queues_are_saved || true
		destroy broker
		;;
	start-broker) start_broker ;;
	restart-broker)
		stop broker 40
		start_broker
		;;
	stop-db) stop mysqld 40 ;;
	kill-db) destroy mysqld ;;
	start-db) start_db ;;
	restart-db)
		stop mysqld 40
		start_db
		;;
	esac
}

main "$@"
