#!/usr/bin/env bash
#
# newest-servers.sh - print a folder for RELMQ_STACK_ROOT that holds the servers of Debian unstable: RabbitMQ 4.3 or
# later, and Oracle's MySQL. The first call makes it, as root, in the user's cache. Remove it to get newer servers.

set -euo pipefail

die() {
	printf 'newest-servers: %s\n' "$*" >&2
	exit 1
}

# shellcheck source=root.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/root.sh"

adjust_root() { write_hosts "$1"; }

print_root newest-servers sid --variant=essential \
	--include=rabbitmq-server,mysql-server-core,mysql-client-core,libeatmydata1
