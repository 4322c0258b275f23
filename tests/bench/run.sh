#!/usr/bin/env bash
#
# run.sh - one benchmark, on servers of its own. Progress goes to stderr; the last
# line of stdout is one JSON object.

set -euo pipefail

usage() {
	cat <<'USAGE'
usage: run.sh NAME [ARGS]

  relay [OPTIONS] [ROWS]      relmq-publisher beside a bare confirmed publisher (100000)
    --none                    also without an order
    --hot-key                 also all rows of one key: pipelined, and a tenth of them one at a time
    --relays N                also N relays together, beside one that starts in the same way
    --spans                   instead: every message sampled, beside the same messages with spans off
    --baseline                also the row-at-a-time design
  consumer [OPTIONS] [MESSAGES]  relmq-consumer beside a bare manual-ack consumer (100000)
    --prefetch N              of both consumers (400)
    --workers N               of relmq-consumer (4)
    --statements              instead of one INSERT: an UPDATE of the key's row and two INSERTs, in batches
    --call                    instead: a procedure with that INSERT
    --c-function, --c-batch   instead: a plugin that sends it for each message, or for each batch
    --shared                  as --statements, but all keys update the same 8 rows; counts deadlocks
    --seconds N               a turn ends after this time (with three statements 5; 0: never)
    --spans                   as for relay
    --plugin                  also with a plugin as handler
    --exec                    also with examples/exec
    --baseline                also the one-transaction-a-message design
    --large                   instead: its memory while 300000 messages of 20 KB wait
  single [OPTIONS] [MESSAGES]  one message a transaction, beside a bare client (9000)
    --workers N               of relmq-consumer, and the sessions of the others
    --spring                  also a Spring AMQP listener with an inbox
  service [OPTIONS] [MESSAGES]  relmq-consumer with an http service that takes 100 ms (50000)
    --concurrency N           of the queue (500; 0 leaves the key out)
    --workers N, --prefetch N of the consumer
    --keys N                  of the messages (1000)
    --large                   bodies of 100 KB (5000 messages)
    --seconds N               a turn ends after this time (20; 0: never)
  spring [MESSAGES]           the same beside a Spring AMQP listener, with a kill -9, in about two minutes (64000)
    --concurrency N           calls at once, of each (500)
    --rounds N                turns of each (1)
  claiming [OPTIONS] [MESSAGES]  relmq-consumer with an http service in Go that claims, updates and inserts (6000)
    --concurrency N           of the queue (as relmq init chooses it; 0 leaves the key out)
    --spring                  also a Spring AMQP listener with an inbox
  inbox [OPTIONS] [MESSAGES]  relmq-consumer with an inbox of four times the buffer pool, beside an empty one (20000)
    --pool MIB                the buffer pool, from 8 to 128 (32)
    --purge                   instead: how fast an idle consumer deletes expired ids
    --loaded                  instead: the purge of two queues at the top rate, with --workers N (2), --batch N (100)
    --seconds N               a turn ends after this time (5; 0: never)
  once_per [OPTIONS] [MESSAGES]  relmq-consumer with and without once_per (20000 to 100000, by the case)
    --case A,B                only these: single batch insert plugin http; and with and without the inbox's column
                              business_key_hash: column_single column_insert
    --rounds N                turns of each side (6)
    --workers N               of relmq-consumer
    --concurrency N           of the case http (500)
    --seconds N               a turn ends after this time (5; 0: never)
  partitions [MESSAGES]       1, 2, 4 and 8 consumers share a queue whose handler takes 10 ms (500 for each)
    --kill                    instead: the longest delay of a message after kill -9
    --router                  instead: the router's rate, and rate and latency beside no partitions (30000)
    --rounds N                of --router (1)
    --prefetch N              of the consumers
  held [MESSAGES]             retries of 1000 held keys, whose messages all fail four times (2000)
  retry [MESSAGES]            the database's work for a message without a key that fails once (5000)
    --batch N                 the queue's batch_max (100)
    --against FOLDER          also the programs of another build, in --rounds N turns (3)
  dlx [MESSAGES]              relmq parked list and replay, beside relmq-publisher (100000)
    --large                   instead: their memory with messages of 20 KB (20000)
  page [MESSAGES]             the page of relmq serve with parked messages, in a queue and in the table (100000)
  latency [RATE [SECONDS]]    from commit to effect (500 messages/s for 20 s)
    --confirm                 from commit to the broker's confirm instead
    --doorbell                also with publisher.doorbell; the server writes a binary log for both
  idle [SECONDS]              relmq-publisher with nothing to do (20 s)
    --doorbell                the same
    --busy N                  while another table gets N transactions a second
  on_park [MESSAGES]          memory and other keys' latency with so many behind one parked message (100000)
    --no-broker               without RabbitMQ
  until-idle [MESSAGES]       a whole run of relmq run --until-idle, with and without a broker (10)
    --rounds N                runs of each kind (20)
  backlog [ROWS]              is the end of a large outbox sent as fast as its start (10000000)
  crowd [PERCENT]             the relay in a table full of rows that must not be sent
                              (of 2 million SENT, 1 million scheduled, 400,000 held; 100 %)
  migrate [ROWS]              the migrations of a large outbox, while messages flow (10000000)
    --against FOLDER          the daemons of another build run too, until version 7
  saga [SAGAS]                sagas of three steps beside the same messages without a coordinator (3000)
  reconcile [KEYS]            relmq reconcile beside sort and comm on the same files (10000000)
    --select                  also with two tables as sides
  peers [NAME...]             relmq-publisher beside other outbox relays, in about 15 minutes
                              (relmq pipelined tuned debezium watermill watermill16 namastack)
    --rounds N                turns of each relay (relmq's three and debezium: 3; the others, and far servers: 1)
    --steps A,B               only these steps of a turn; `peers --help` lists them
    --scale X                 of rows and seconds (1)
    --append                  add the turns to those of the run before
  direct [PART...]            relmq without a broker (backlog latency scaling alternating neighbours snapshot memory)
    --of A,B                  who runs backlog and latency (none,rabbitmq,db-scheduler,namastack)
    --rounds N                turns of each of them (1); `direct --help` lists each part's size
  scale [none]                200 queues, 64 partitions and ten million held messages, also without a broker
    --queues N, --partitions N, --rows N, --rate N, --seconds N   other sizes
  outage [none]               the drain of 100000 messages after an outage, and the binary log of 500 waiting jobs
  binlog [none]               the binary log's bytes for a message of 512 bytes, with whole and minimal images
  bulk [none]                 how long another queue waits behind a million rows of one commit, plain and scheduled
    --rows N                  another size
  audit [PART...]             what kept rows and the audit cost (cost purge memory)
    --messages N, --queues N, --rounds N, --rows N   other sizes than 100000, 1, 3 and ten million

For relay, consumer, single, service, claiming, inbox, held, latency, saga and crowd:
  --against FOLDER            also the programs of another build, in turns with this build's
  --rounds N                  turns of each program (2; service and latency: 1; claiming: 4)
  --delay MS                  also with both servers this far away, there and back; not for inbox

Environment:
  RELMQ_BUILD_DIR   folder with the programs (default build/release)
  RELMQ_DEFAULTS    the key "defaults" of all programs (0.7); for --against with a release that needs the key
  RELMQ_STACK_DIR   folder for the servers, wiped before and after (default .stack/bench);
                    while another benchmark uses it, the same name with .2, .3 and so on
USAGE
}

root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
stack=$root/tests/support/stack.sh
dir=${RELMQ_STACK_DIR:-$root/.stack/bench}
bench=

# Stops everything, however the run ends. A second signal does not interrupt the clean-up.
clean_up() {
	trap '' INT TERM
	if [[ -n $bench ]]; then
		kill "$bench" 2>/dev/null || true
		wait "$bench" 2>/dev/null || true
	fi
	"$stack" wipe "$dir" >&2
}

# Sets `dir` to a folder that no other benchmark uses. Only this script holds the lock, so the next run wipes the
# servers of a run that was killed.
claim_folder() {
	local base=${dir%/} n
	dir=$base
	mkdir -p -- "$(dirname -- "$base")"
	for ((n = 2; ; n++)); do
		exec 8>"$dir.lock"
		! flock -n 8 || break
		printf 'bench: another benchmark runs in %s: the figures of both will suffer\n' "$dir" >&2
		dir=$base.$n
	done
}

database_options() { # LINE...
	RELMQ_STACK_DB_OPTIONS=$(printf '%s\n' "$@" "${RELMQ_STACK_DB_OPTIONS:-}")
	export RELMQ_STACK_DB_OPTIONS
}

main() {
	local name=${1:-} program up=up
	case $name in
	relay | consumer | service | spring | inbox | held | dlx | latency | idle | backlog | crowd | migrate | saga) ;;
	single | partitions | page | reconcile | peers | direct | scale | outage | binlog | bulk | audit | until-idle) ;;
	once_per | on_park | retry | claiming) ;;
	-h | --help | help)
		usage
		return 0
		;;
	*)
		usage >&2
		return 2
		;;
	esac
	shift
	RELMQ_BUILD_DIR=$(cd -- "${RELMQ_BUILD_DIR:-$root/build/release}" && pwd)
	export RELMQ_BUILD_DIR RELMQ_DEFAULTS=${RELMQ_DEFAULTS:-0.7}
	program=$RELMQ_BUILD_DIR/tests/bench/bench-$name
	if [[ $name == peers ]]; then
		program=$root/tests/bench/peers/peers.py
		# Debezium reads the binary log, so the server writes one for every relay.
		database_options log-bin=binlog binlog-format=ROW sync-binlog=1 server-id=1 default-time-zone=+00:00
	elif [[ $name =~ ^(direct|scale|outage|binlog|bulk|audit)$ ]]; then
		[[ $name != outage && $name != binlog ]] || database_options log-bin=binlog binlog-format=ROW server-id=1
		program=$root/tests/bench/direct/$name.py up=up-db
		export PYTHONPATH=$root/tests/bench/peers
	elif [[ $name == on_park || $name == retry ]]; then
		program=$root/tests/bench/$name.py
	elif [[ " $* " == *' --doorbell '* ]]; then
		database_options log-bin=binlog sync-binlog=0 server-id=1
	elif [[ $name == inbox ]]; then
		# The benchmark fills the inbox in a large pool, and then shrinks the pool.
		database_options innodb-flush-method=O_DIRECT innodb-buffer-pool-size=768M \
			loose-innodb-buffer-pool-chunk-size=1M loose-innodb-buffer-pool-instances=1
	fi
	if [[ ! -x $program ]]; then
		printf 'bench: %s is not there: ./dev build release\n' "$program" >&2
		return 1
	fi

	claim_folder
	trap clean_up EXIT
	trap 'exit 130' INT
	trap 'exit 143' TERM
	"$stack" wipe "$dir" >&2
	"$stack" "$up" "$dir" >&2 8>&-
	set -a
	# shellcheck source=/dev/null
	. "$dir/env"
	set +a
	RELMQ_STACK_DIR=$dir "$program" "$@" 8>&- &
	bench=$!
	wait "$bench"
	bench=
}

main "$@"
