#!/usr/bin/env bash
#
# setup.sh [NEED...] - installs the missing Debian packages of the named groups, or of all. A NEED may also be
# PROGRAM:PACKAGE, a tool that is used wherever in PATH it is. Each command of ./dev names what it needs.
#
# setup.sh --list NEED... - prints those packages, and installs nothing.

set -euo pipefail
root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=progress.sh
. "$root/tests/support/progress.sh"

# Alternatives are written a|b. If none is installed, setup takes the first, or the one that RELMQ_SETUP_DATABASE names
# (mariadb, mysql). The database comes as -core packages, which have programs but no service.
declare -A group=(
	# jq and openssl: the policy scripts, and the tutorial's passwords
	[build]='gcc libc6-dev cmake ninja-build pkgconf librabbitmq-dev libmariadb-dev|libmysqlclient-dev libssl-dev
		libjansson-dev libcurl4-openssl-dev libmicrohttpd-dev zlib1g-dev jq openssl'
	[toolchain]='python3-pip ca-certificates' # for cmake/toolchain.sh, if it has to fetch a tool
	[servers]='rabbitmq-server mariadb-server-core|mysql-server-core mariadb-client-core|mysql-client-core
		curl jq openssl'
	[database]='mariadb-server-core|mysql-server-core mariadb-client-core|mysql-client-core curl jq openssl'
	[python]='python3 python3-pymysql python3-cryptography' # the last lets PyMySQL log in to Oracle's MySQL
	# servers that do not wait for the disk; the releases, from the history; the time zones of checks; HTTP/2
	[test]='libcriterion-dev libeatmydata1 git tzdata procps nghttp2-server'
	[examples]='python3-pika ca-certificates'
	[package]='build-essential debhelper lintian git python3 doxygen mkdocs python3-pygments'
	[docs]='doxygen mkdocs python3-pygments'
	[lint]='clang-format clang-tidy-22 cppcheck shellcheck pyflakes3 mypy git python3 mkdocs' # mkdocs for its types
	[coverage]='clang-22 libclang-rt-22-dev llvm-22 lcov'
	[fuzz]='clang-22 libclang-rt-22-dev'
	# writers in PHP, a private disk to fill, and backups
	[fault]='python3-pika php-cli php-mysql e2fsprogs mount libeatmydata1 mariadb-client|mysql-client-core'
	[neighbours]='php-cli php-mysql php-amqp pyflakes3'
	# Rails, with the dump program for its structure.sql, and Doctrine
	[orms]='ruby-railties ruby-activerecord ruby-mysql2 mariadb-client|mysql-client-core php-cli php-mysql
		php-doctrine-dbal php-symfony-yaml pyflakes3'
	[php]='php-cli php-mysql'
	[roots]='mmdebstrap systemd-container procps' # other systems in a folder
	[containers]='buildah iproute2 socat'
	# A test that needs one of these groups has its name as a label.
	[browser]='chromium chromium-driver python3-selenium python3-pika fonts-wqy-microhei'
	[chart]='python3-yaml'
	[cxx]='g++ clang libclang-rt-dev' # both compilers, with their sanitizers
	[dump]='mariadb-client|mysql-client-core' # the -core package of MariaDB lacks the dump program
	[galera]='galera-4'
	[install]='g++'
	[manual]='man-db bash-completion zsh'
	[model]='spin gcc libc6-dev python3'
	[musl]='musl-tools'
	[nginx]='nginx'
	[percona]='percona-toolkit'
	[pika]='python3-pika'
	[prometheus]='prometheus prometheus-alertmanager'
	[pytest]='python3-pytest'
	[reference]='doxygen man-db'
	[schema]='python3-jsonschema'
	[valgrind]='valgrind'
)

say() { printf 'setup: %s\n' "$*"; }
die() {
	say "$*" >&2
	exit 1
}

choose_packages() { # NEED...
	local need words
	packages=()
	for need in "$@"; do
		if [[ $need == *:* ]]; then
			command -v "${need%:*}" >/dev/null || packages+=("${need#*:}")
		else
			[[ -v group[$need] ]] || die "no group '$need'; there are: ${!group[*]}"
			read -ra words <<<"${group[$need]//$'\n'/ }"
			packages+=("${words[@]}")
		fi
	done
}

missing_packages() {
	local need package names installed
	read -ra names <<<"${packages[*]//|/ }"
	installed=$(dpkg-query -W -f '${db:Status-Abbrev} ${Package}\n' "${names[@]}" 2>/dev/null || true)
	for need in "${packages[@]}"; do
		for package in ${need//|/ }; do
			[[ $'\n'$installed$'\n' != *$'\n'"ii  $package"$'\n'* ]] || continue 2
		done
		preferred "$need"
	done | sort -u
}

preferred() { # PACKAGE|PACKAGE...
	local package
	for package in ${1//|/ }; do
		if [[ -n ${RELMQ_SETUP_DATABASE:-} && $package == *"$RELMQ_SETUP_DATABASE"* ]]; then
			printf '%s\n' "$package"
			return
		fi
	done
	printf '%s\n' "${1%%|*}"
}

apt_get() {
	local options=(--no-install-recommends)
	[[ ${CI:-} != true ]] || options+=(-o Dpkg::Options::=--force-unsafe-io) # does not wait for the disk
	"${as_root[@]}" env DEBIAN_FRONTEND=noninteractive LC_ALL=C apt-get "${options[@]}" "$@" </dev/null
}

# With what the packages pull in: their number, and the megabytes on disk.
tell_size() { # PACKAGE...
	local size
	size=$({ apt_get --assume-no install "$@" 2>/dev/null || true; } | sed -nE '
		s/^([0-9]+) upgraded, ([0-9]+) newly installed.*/\2 new packages, \1 upgraded/p
		s/^After this operation, (.*) of additional.*/\1 on disk/p')
	[[ -z $size ]] || say "with their dependencies: ${size//$'\n'/, }"
}

update_lists() {
	say "getting fresh package lists"
	logged 'setup: apt-get update' "$root/build/setup-lists.log" apt_get update
}

# apt-get would remove a package that conflicts with a new one, such as the user's own database server.
apt_install() { # PACKAGE...
	local log=$root/build/setup.log removed
	local install=(logged 'setup: installing' "$log" apt_get -y --no-remove -o APT::Status-Fd=1 install "$@")
	# After `sudo ./dev setup`, the tree's owner must still be able to build and to write these logs.
	! mkdir -- "$root/build" 2>/dev/null || chown --quiet --reference="$root" -- "$root/build" || true
	rm -f -- "$root"/build/setup{,-lists}.log
	# A bare machine has no package lists at all, an old one has stale ones.
	apt_get --simulate install "$@" >/dev/null 2>&1 || update_lists
	removed=$({ apt_get --simulate install "$@" 2>/dev/null || true; } | sed -nE 's/^Remv ([^ ]+).*/\1/p')
	[[ -z $removed ]] || die "nothing was installed, because apt-get would remove ${removed//$'\n'/ }:" \
		"use a container, or with Oracle's MySQL set RELMQ_SETUP_DATABASE=mysql"
	tell_size "$@"
	if ! "${install[@]}" 2>/dev/null; then
		update_lists || true # the second installation tells of its own failure
		"${install[@]}"
	fi
}

# A package starts its service during installation unless this file forbids that. An existing file belongs to the
# machine's owner and is not changed.
policy_rc=/usr/sbin/policy-rc.d
policy_mark="# left by ./dev setup: remove me"
hold_services() {
	trap release_services EXIT
	trap 'exit 130' INT # apt-get catches the signal, and only fails
	if [[ -e $policy_rc ]] && ! grep -qxF "$policy_mark" "$policy_rc"; then
		return 0
	fi
	printf '#!/bin/sh\n%s\nexit 101\n' "$policy_mark" | "${as_root[@]}" tee "$policy_rc" >/dev/null
	"${as_root[@]}" chmod 755 "$policy_rc"
}

# Leaves out a service that the user runs already, such as a Prometheus that came without a package.
services_of() { # PACKAGE...
	local name
	for name in "$@"; do
		[[ $name == rabbitmq-server || $name == nginx || $name == prometheus* ]] || continue
		[[ $(systemctl is-enabled "$name" 2>/dev/null) == enabled ]] ||
			[[ $(systemctl is-active "$name" 2>/dev/null) == active ]] || echo "$name"
	done
}

# A new service would start at the next boot, and the user asked for none.
disable_new_services() {
	local service now=()
	[[ ! -d /run/systemd/system ]] || now=(--now) # the owner's policy file may have let the service start
	for service in "${new_services[@]}"; do
		dpkg-query -W "$service" >/dev/null 2>&1 || continue
		say "disabling the system's new $service service"
		if command -v systemctl >/dev/null; then
			"${as_root[@]}" systemctl disable --quiet "${now[@]}" "$service"
		else
			"${as_root[@]}" update-rc.d "$service" disable
		fi || say "that failed: check that $service does not start at boot"
	done
}

release_services() {
	disable_new_services
	if [[ -e $policy_rc ]] && grep -qxF "$policy_mark" "$policy_rc"; then
		"${as_root[@]}" rm -f "$policy_rc"
	fi
}

main() {
	local missing needs=("$@")
	(($# > 0)) || needs=("${!group[@]}")
	choose_packages "${needs[@]}"
	if ! command -v apt-get >/dev/null; then
		(($# > 0)) || die "no apt-get here. Install the equivalents of these Debian packages: ${packages[*]}"
		say "no apt-get here: going on as if the equivalents of these Debian packages were there: ${packages[*]}"
		return
	fi
	mapfile -t missing < <(missing_packages)
	if ((${#missing[@]} == 0)); then
		(($# > 0)) || say "everything is there"
		return
	fi
	say "apt-get will now install: ${missing[*]}"
	as_root=()
	if ((EUID != 0)); then
		command -v sudo >/dev/null || die "that needs root: run the command as root, or install sudo"
		as_root=(sudo)
	fi
	mapfile -t new_services < <(services_of "${missing[@]}")
	hold_services
	apt_install "${missing[@]}"
	release_services
	trap - EXIT
	mapfile -t missing < <(missing_packages)
	((${#missing[@]} == 0)) || die "still missing after the installation: ${missing[*]}"
}

if [[ ${1:-} == --list ]]; then
	choose_packages "${@:2}"
	printf '%s\n' "${packages[@]}"
else
	main "$@"
fi
