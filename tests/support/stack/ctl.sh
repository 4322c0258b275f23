# shellcheck shell=bash
#
# ctl.sh - rabbitmqctl and its siblings against this stack's node. Tests make hundreds of calls, so they may use one
# lasting VM for all of them (ctl.erl).

# A tool with one scheduler that never spins takes a third less processor time.
tool_env() {
	local schedulers='+S 1 +SDcpu 1 +SDio 2 +sbwt none +sbwtdcpu none +sbwtdio none'
	broker_env
	printf '%s\n' "RABBITMQ_CTL_ERL_ARGS=$schedulers -kernel inet_dist_use_interface {127,0,0,1}"
}

rabbit_tool() { # TOOL ARGS...
	local settings tool=$1
	shift
	mapfile -t settings < <(tool_env)
	enter env -i LANG=C.UTF-8 TERM=dumb "PATH=$server_path" "${settings[@]}" "$rabbit_bin/$tool" "$@"
}

# The lasting VM has no standard input to offer, so a call that may have input starts the tool.
ctl() { # ARGS...
	if [[ ${RELMQ_STACK_CTL:-} == lasting && /dev/stdin -ef /dev/null ]]; then
		call_lasting "$@"
	else
		rabbit_tool rabbitmqctl "$@"
	fi
}

call_lasting() { # ARGS...
	local call status
	alive ctl || spawn_lasting
	call=$(mktemp -d "$run/ctl/call.XXXXXX")
	printf '%s\0' "$@" >"$call/arguments"
	mkfifo "$call/wake"
	exec 3<>"$call/wake" 4<>"$run/ctl/calls"
	printf '%s\n' "${call##*/}" >&4
	# The pipe only wakes: a read that times out may have taken a part of the line.
	until [[ -s $call/status ]]; do
		read -r -t 1 _ <&3 || ! ended ctl || fail_with_log "the VM of rabbitmqctl has ended" "$log/ctl.out"
	done
	status=$(<"$call/status")
	cat -- "$call/out"
	cat -- "$call/err" >&2
	rm -rf -- "$call"
	return "$status"
}

# The tool's own start script prepares the VM, and ctl.erl then runs instead of the tool. A VM that has a name from its
# start keeps it when a call ends.
spawn_lasting() (
	local settings
	exec 9>"$run/ctl.lock"
	flock -w "$timeout_s" 9 || die "$dir: another stack.sh is still starting rabbitmqctl"
	! ended ctl && return
	rm -rf -- "$run/ctl"
	mkdir -m 700 "$run/ctl"
	mkfifo "$run/ctl/calls"
	cp -- "$here/stack/ctl.erl" "$run/ctl"
	mapfile -t settings < <(tool_env)
	spawn ctl "$log/ctl.out" "${settings[@]}" "CTL_DIR=$run/ctl" \
		"ERL_AFLAGS=-sname ctl-$$@localhost -dist_listen false -run file eval $run/ctl/ctl.erl" \
		"$rabbit_bin/rabbitmqctl"
)
