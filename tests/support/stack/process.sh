# shellcheck shell=bash
#
# process.sh - starts, finds and ends the servers of this stack, and no other process.

# Every server carries this mark in its environment. The mark identifies the stack's processes even when a pid file is
# stale or lost.
mark() { printf 'RELMQ_STACK_SERVER=%s:%s' "$1" "$dir"; }

carries() { # PID MARK
	grep -qszxF -- "$2" "/proc/$1/environ"
}

# Prints the pid of server NAME if the server is alive. A zombie has no environment, and so counts as gone.
pid_of() { # NAME
	local pid=
	if [[ -s $run/$1.pid ]]; then
		pid=$(<"$run/$1.pid")
		if [[ $pid =~ ^[0-9]+$ ]] && carries "$pid" "$(mark "$1")"; then
			printf '%s\n' "$pid"
			return 0
		fi
	fi
	return 1
}

alive() { pid_of "$1" >/dev/null; }

# Prints the pids with NAME's mark, the server's children included. One grep reads all processes, because a fork for
# each would take seconds on a busy machine.
marked() { # NAME
	{ grep -lszxF -- "$(mark "$1")" /proc/[0-9]*/environ || true; } | cut -d/ -f3
}

# A server whose pid file was lost (stack.sh itself killed between fork and
# write) is found by its mark, so that it is adopted or stopped, never forgotten.
recover_pid() { # NAME
	local pid comm
	alive "$1" && return 0
	for pid in $(marked "$1"); do
		comm=$(cat "/proc/$pid/comm" 2>/dev/null) || continue # the process has just ended
		case $comm in
		mariadbd | mysqld | beam.smp | epmd)
			printf '%s\n' "$pid" >"$run/$1.pid"
			return 0
			;;
		esac
	done
	rm -f "$run/$1.pid"
	return 1
}

# Prints the variable that keeps a server from waiting for the disk, if RELMQ_STACK_SYNC asks for that.
preload() {
	printf LD_PRELOAD=
	if [[ ${RELMQ_STACK_SYNC:-yes} == no ]] && compgen -G "$root/usr/lib/*/libeatmydata.so" >/dev/null; then
		printf libeatmydata.so
	fi
}

# Starts a server in its own session, so that Ctrl-C in the caller's terminal does not reach the server. The environment
# is clean of the caller's RABBITMQ_*, NOTIFY_SOCKET and MYSQL_*. The server inherits no descriptor, so that a reader of
# this script's output sees the end of file. The recorded pid is the command's, not a shell's.
spawn() { # NAME LOG [KEY=VALUE...] COMMAND...
	local name=$1 out=$2 fd
	shift 2
	local words=(env -i LANG=C.UTF-8 TERM=dumb "PATH=$server_path" "$(mark "$name")" "$(preload)" "$@")
	if [[ -n $root ]]; then
		words=(unshare --mount "$here/stack/in-root.sh" "$root" "$dir" "${words[@]}")
	fi
	(
		for fd in /proc/self/fd/*; do
			fd=${fd##*/}
			if ((fd > 2 && fd != 255)); then
				eval "exec $fd>&-"
			fi
		done
		cd -- "$log" || exit # where Mnesia leaves its core files
		exec setsid "${words[@]}" </dev/null >>"$out" 2>&1
	) &
	printf '%s\n' "$!" >"$run/$name.pid"
	disown
	# Between fork and exec the mark is not there yet, and `alive` would say no.
	poll 10 spawned "$!" "$name" || true
}

spawned() { # PID NAME
	carries "$1" "$(mark "$2")" || [[ ! -d /proc/$1 ]]
}

# Run a check until it succeeds or the seconds are over.
poll() { # SECONDS COMMAND...
	local end=$((SECONDS + $1))
	shift
	until "$@"; do
		((SECONDS < end)) || return 1
		sleep 0.1
	done
}

gone() { ! alive "$1"; }

none_marked() { [[ -z $(marked "$1") ]]; }

# TERM, then KILL; helpers the server left behind are ended too.
stop() { # NAME [SECONDS]
	local name=$1 grace=${2:-30} pid
	recover_pid "$name" || true
	if pid=$(pid_of "$name"); then
		kill -TERM "$pid" 2>/dev/null || true
		kill -CONT "$pid" 2>/dev/null || true # a killed test may have left the server frozen
		poll "$grace" gone "$name" || say "$name (pid $pid) ignored SIGTERM for $grace s: killing it"
	fi
	destroy "$name"
}

destroy() { # NAME
	local pid
	recover_pid "$1" || true
	if pid=$(pid_of "$1"); then
		kill -KILL "$pid" 2>/dev/null || true
		poll 10 gone "$1" || die "$1 (pid $pid) cannot be killed"
	fi
	# A dead node's helpers notice the closed pipe by themselves within moments.
	if ! poll 2 none_marked "$1"; then
		for pid in $(marked "$1"); do
			kill -KILL "$pid" 2>/dev/null || true
		done
		poll 10 none_marked "$1" || die "processes of $1 are left: $(marked "$1" | tr '\n' ' ')"
	fi
	rm -f "$run/$1.pid"
}

fail_with_log() { # TEXT FILE...
	local file
	printf 'stack: %s\n' "$1" >&2
	shift
	for file in "$@"; do
		[[ -s $file ]] || continue
		printf -- '--- last lines of %s\n' "$file" >&2
		tail -n 20 -- "$file" >&2
	done
	exit 1
}

# await_db and await_broker wait for this condition, then check whether the server answers or is dead. They return 1 if
# the server died because another process took its port. Any other failure ends the script with the log's last lines.
ready_or_dead() { "$2" || ended "$1"; }

# In the middle of an execve a process has no environment, and so no mark: a server that
# is still being started through scripts is dead only when its process is.
ended() { # NAME
	local pid stat
	gone "$1" || return 1
	pid=$(cat "$run/$1.pid" 2>/dev/null) || return 0
	stat=$(cat "/proc/$pid/stat" 2>/dev/null) || return 0
	stat=${stat##*) }
	[[ $stat == [ZX]* ]]
}

port_clash() { # FILE...
	grep -qsE 'eaddrinuse|[Aa]ddress already in use|another mysqld server running on port' "$@"
}
