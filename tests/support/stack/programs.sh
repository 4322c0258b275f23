# shellcheck shell=bash
#
# programs.sh - finds the servers' programs: in the system, in a folder that the user names, or in a chroot.

choose_root() { # ROOT
	[[ -d $1 ]] || die "RELMQ_STACK_ROOT=$1: no such folder"
	root=$(cd -- "$1" && pwd -P)
	((EUID == 0)) || die "RELMQ_STACK_ROOT needs root: only root may chroot"
	grep -qw localhost "$root/etc/hosts" 2>/dev/null ||
		die "$root/etc/hosts does not name localhost: echo '127.0.0.1 localhost' >> $root/etc/hosts"
	mkdir -p -- "$dir"
	printf '%s\n' "$root" >"$dir/root"
}

# A stack keeps the programs that wrote its data.
choose_programs() {
	local wanted=${RELMQ_STACK_PROGRAMS:-}
	if [[ -n $wanted ]]; then
		[[ -z $root ]] || die "$dir lives in the chroot $root: unset RELMQ_STACK_PROGRAMS"
		{ find_database "$wanted" || find_broker "$wanted"; } ||
			die "RELMQ_STACK_PROGRAMS=$wanted: no server there; stack.sh --help names the files"
		wanted=$(CDPATH='' cd -- "$wanted" && pwd -P)
	fi
	if [[ ! -f $dir/env ]]; then
		programs=$wanted
		mkdir -p -- "$dir"
		printf %s "$programs" >"$dir/programs"
	elif [[ -n $wanted && $wanted != "$programs" ]]; then
		die "$dir has the servers of ${programs:-the system}, not of $wanted: stack.sh wipe $dir removes it"
	fi
}

# Run a command where the servers are installed.
enter() {
	if [[ -n $root ]]; then
		unshare --mount "$here/stack/in-root.sh" "$root" "$dir" "$@"
	else
		"$@"
	fi
}

# Sets VARIABLE to the first of these programs that exists (in the chroot).
first_of() { # VARIABLE PROGRAM...
	local candidate
	for candidate in "${@:2}"; do
		if [[ -x $root$candidate ]]; then
			printf -v "$1" %s "$candidate"
			return 0
		fi
	done
	return 1
}

find_database() { first_of mysqld "$1"/{sbin,bin}/{mariadbd,mysqld}; } # PREFIX

# Debian's wrappers in /usr/sbin run as user rabbitmq with the system's data folder. The server's own scripts run as any
# user, with any folder, and so they come first.
find_broker() { # PREFIX
	first_of rabbit_bin "$1"/{lib/rabbitmq/{bin,sbin,lib/rabbitmq_server-*/sbin},sbin}/rabbitmq-server &&
		rabbit_bin=${rabbit_bin%/*}
}

# A tool that came with the database server goes before the system's.
find_db_tool() { # VARIABLE NAME...
	local folder names=("${@:2}")
	for folder in "${mysqld%/*/*}"/{bin,scripts} /usr/bin /usr/local/bin; do
		! first_of "$1" "${names[@]/#/$folder/}" || return 0
	done
	die "$2 not found${root:+ in $root} (./dev setup installs it)"
}

find_programs() { # COMMAND OF stack.sh
	rabbit_bin='' epmd='' mysqld='' client=''
	server_path=${programs:+$programs/bin:}/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
	[[ -z $programs || -d $programs ]] || die "the servers of $dir came from $programs, which is gone: wipe the stack"
	if [[ $1 != @(*-db|sql|dump) ]]; then # a database alone needs no RabbitMQ on the machine
		find_broker "${programs:-/usr}" || find_broker /usr || find_broker /opt/rabbitmq ||
			die "rabbitmq-server not found${root:+ in $root} (./dev setup installs it)"
		first_of epmd {"${programs:-/usr}",/usr,/usr/local,/usr/lib/erlang}/bin/epmd || die "epmd (Erlang) not found"
	fi
	find_database "${programs:-/usr}" || find_database /usr || find_database /usr/local ||
		die "neither mariadbd nor mysqld found${root:+ in $root} (./dev setup installs one)"
	find_db_tool client mariadb mysql
}
