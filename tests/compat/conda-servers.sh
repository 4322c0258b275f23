#!/usr/bin/env bash
#
# conda-servers.sh NAME - prints a folder for RELMQ_STACK_PROGRAMS that holds Oracle's MySQL and RabbitMQ 4.2. Its
# subfolder client, for PKG_CONFIG_PATH, holds libmysqlclient. The first call makes the folder in the user's cache, with
# micromamba, from conda-forge.

set -euo pipefail

declare -A mysql=([mysql-8.0]=8.0.33 [mysql-8.4]=8.4.2)

die() {
	printf 'conda-servers: %s\n' "$*" >&2
	exit 1
}

# The library gets a folder to itself, so that programs take OpenSSL and zlib from the system, as their other libraries
# do. The run path lets every program that is built against it start.
offer_client() {
	mkdir -- "$folder/client"
	ln -s -t "$folder/client" -- "$folder"/lib/libmysqlclient.so*
	cat >"$folder/client/mysqlclient.pc" <<-PC
		$(grep -E '^(Name|Description|Version):' "$folder/lib/pkgconfig/mysqlclient.pc")
		Cflags: -I$folder/include/mysql
		Libs: -L$folder/client -Wl,-rpath,$folder/client -lmysqlclient
	PC
}

[[ $# == 1 && -n $1 && -n ${mysql[$1]:-} ]] || die "no servers '$*'; there are: ${!mysql[*]}"
pins=(mysql-{server,client,devel}"=${mysql[$1]}" rabbitmq-server=4.2.5)
folder=${XDG_CACHE_HOME:-$HOME/.cache}/relmq/$1-$(sha256sum <<<"${pins[*]}" | cut -c 1-8)

mkdir -p -- "${folder%/*}"
exec 9>"$folder.lock"
flock -w 1200 9 || die "another process has been making $folder for 20 minutes"
if [[ ! -e $folder/complete ]]; then
	command -v micromamba >/dev/null || die "$1 comes from conda-forge: install micromamba, which gets it from there"
	printf 'making %s\n' "$folder" >&2
	rm -rf -- "$folder"
	micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "${pins[@]}" >&2
	offer_client
	touch -- "$folder/complete"
fi
printf '%s\n' "$folder"
