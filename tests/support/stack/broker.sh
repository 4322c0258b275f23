# shellcheck shell=bash
#
# broker.sh - the RabbitMQ node and its epmd: files, start, and whether it answers.

pick_broker_ports() {
	free_port
	RELMQ_AMQP_PORT=$free
	free_port
	RELMQ_AMQP_TLS_PORT=$free
	free_port
	RELMQ_MGMT_PORT=$free
	free_port
	RELMQ_DIST_PORT=$free
	is_peer || { free_port && RELMQ_EPMD_PORT=$free; }
}

broker_port_taken() {
	local port ports=("$RELMQ_AMQP_PORT" "$RELMQ_AMQP_TLS_PORT" "$RELMQ_MGMT_PORT" "$RELMQ_DIST_PORT")
	is_peer || ports+=("$RELMQ_EPMD_PORT")
	for port in "${ports[@]}"; do
		! listening "$port" || return 0
	done
	return 1
}

write_broker_files() {
	local home=$broker/home
	mkdir -p "$home" "$broker/conf.d"
	if [[ ! -f $home/.erlang.cookie ]]; then
		if is_peer; then
			cat -- "$(<"$dir/peer")/broker/home/.erlang.cookie"
		else
			secret
		fi >"$home/.erlang.cookie"
		chmod 0400 "$home/.erlang.cookie"
	fi
	echo '[rabbitmq_management,rabbitmq_shovel].' >"$broker/enabled_plugins"
	# A caller that needs more than rabbitmq.conf writes this file before the first start.
	[[ -f $broker/advanced.config ]] || echo '[].' >"$broker/advanced.config"
	# An empty file keeps the node from reading /etc/rabbitmq/rabbitmq-env.conf.
	: >"$broker/rabbitmq-env.conf"
	# The default user is made with the node's data: no rabbitmqctl, which takes a
	# second a call, and no password in a process list. The limits are absolute
	# because fractions of a shared machine's memory and disk mean nothing here.
	cat >"$broker/rabbitmq.conf" <<-CONF
		listeners.tcp.1 = 127.0.0.1:$RELMQ_AMQP_PORT
		management.tcp.ip = 127.0.0.1
		management.tcp.port = $RELMQ_MGMT_PORT
		default_vhost = /
		default_user = relmq
		default_pass = $RELMQ_AMQP_PASSWORD
		default_user_tags.administrator = true
		vm_memory_high_watermark.absolute = 2GB
		disk_free_limit.absolute = 50MB
		log.dir = $log
		log.file = broker.log
		log.file.level = info
		log.console = false
		listeners.ssl.1 = 127.0.0.1:$RELMQ_AMQP_TLS_PORT
		ssl_options.cacertfile = $dir/tls/ca.pem
		ssl_options.certfile = $dir/tls/server.pem
		ssl_options.keyfile = $dir/tls/server.key
		ssl_options.verify = verify_peer
		ssl_options.fail_if_no_peer_cert = false
	CONF
	if has_ipv6; then
		cat >>"$broker/rabbitmq.conf" <<-CONF
			listeners.tcp.2 = ::1:$RELMQ_AMQP_PORT
			listeners.ssl.2 = ::1:$RELMQ_AMQP_TLS_PORT
		CONF
	fi
}

# What the node and its command line tools must agree on.
broker_env() {
	printf '%s\n' \
		"HOME=$broker/home" \
		"RABBITMQ_NODENAME=$RELMQ_NODENAME" \
		"RABBITMQ_CONF_ENV_FILE=$broker/rabbitmq-env.conf" \
		"RABBITMQ_MNESIA_BASE=$broker/data" \
		"RABBITMQ_LOG_BASE=$log" \
		"RABBITMQ_ENABLED_PLUGINS_FILE=$broker/enabled_plugins" \
		"ERL_EPMD_PORT=$RELMQ_EPMD_PORT" \
		"ERL_EPMD_ADDRESS=127.0.0.1"
}

# A peer uses the epmd of the stack that it joins.
spawn_epmd() {
	is_peer || alive epmd || spawn epmd "$log/epmd.out" "$epmd" -address 127.0.0.1 -port "$RELMQ_EPMD_PORT"
}

spawn_broker() {
	local settings
	mapfile -t settings < <(broker_env)
	if [[ ${RELMQ_STACK_DLX_RESTART:-yes} == no ]]; then
		cp -- "$here/stack/dlx_restart.erl" "$broker"
		settings+=("ERL_AFLAGS=-run file eval $broker/dlx_restart.erl") # these flags come before the node's boot
	fi
	spawn_epmd
	: >"$log/broker.out"
	# ALLOW_INPUT makes the start script exec the VM, so that the recorded pid is the VM's; -noinput then turns the
	# input off again. Schedulers are not bound to processors, or the first scheduler of every node would use the
	# same one.
	spawn broker "$log/broker.out" "${settings[@]}" \
		"RABBITMQ_DIST_PORT=$RELMQ_DIST_PORT" \
		"RABBITMQ_CONFIG_FILE=$broker/rabbitmq.conf" \
		"RABBITMQ_CONFIG_FILES=$broker/conf.d" \
		"RABBITMQ_ADVANCED_CONFIG_FILE=$broker/advanced.config" \
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1}" \
		"RABBITMQ_SCHEDULER_BIND_TYPE=u" \
		"RABBITMQ_ALLOW_INPUT=1" \
		"RABBITMQ_SERVER_START_ARGS=-noinput" \
		"$rabbit_bin/rabbitmq-server"
}

# One request checks the node, its management plugin, the account and the AMQP listener. The function is a subshell: if
# the peer closes the connection early, SIGPIPE would otherwise end the whole script, without a word.
broker_answers() (
	local line=
	{
		printf 'GET %s HTTP/1.0\r\nHost: localhost\r\nAuthorization: Basic %s\r\n\r\n' \
			"/api/health/checks/port-listener/$RELMQ_AMQP_PORT" \
			"$(printf 'relmq:%s' "$RELMQ_AMQP_PASSWORD" | base64 -w 0)" >&3
		IFS= read -r -t 10 line <&3
	} 2>/dev/null 3<>"/dev/tcp/127.0.0.1/$RELMQ_MGMT_PORT" || return 1
	[[ $line == HTTP/*" 200 "* ]]
)

broker_runs() { recover_pid broker && { is_peer || recover_pid epmd; } && broker_answers; }

# RabbitMQ 3.10 saves a new quorum queue half a second after the declaration. A node killed earlier comes back with the
# queue empty, despite its confirms, and the queue never gets a leader. No test is about that fault of the broker. The
# age of a queue's folder shows whether the time has passed, without a request to the node.
new_queues_are_saved() {
	[[ -z $(find "$broker"/data/*/quorum/*/ -mindepth 1 -maxdepth 1 -type d -newermt '1 second ago' 2>/dev/null) ]]
}

await_broker() {
	poll "$timeout_s" ready_or_dead broker broker_answers ||
		fail_with_log "RabbitMQ did not answer within $timeout_s s" "$log/broker.log" "$log/broker.out"
	# If the stack's epmd lost the race for its port, the node may have registered with another epmd.
	is_peer || alive epmd || return 1
	alive broker && return 0
	port_clash "$log/broker.out" "$log/epmd.out" && return 1
	tail -n 60 -- "$log/broker.log" 2>/dev/null | port_clash - && return 1
	fail_with_log "RabbitMQ ended while starting" "$log/broker.log" "$log/broker.out"
}

start_broker() {
	if broker_runs; then return 0; fi
	destroy broker
	recover_pid epmd || true
	write_broker_files
	spawn_broker
	await_broker || fail_with_log "a port of the broker was taken by another process" "$log/broker.log"
}
