#!/usr/bin/env bash
#
# readme_config.sh STACK DIR [--no-broker] - write the README's configuration for the servers of a stack:
# DIR/relmq.json and its password files. An existing configuration keeps its edits; only the ports, the database and the
# choice of the broker are written anew.

set -euo pipefail
stack=$1
dir=$2
readme=$(dirname -- "${BASH_SOURCE[0]}")/../../README.md
config=$dir/relmq.json
umask 077

# shellcheck source=/dev/null
. "$stack/env"

# The README's here-document, with the accounts and the virtual host that every stack has.
from_readme() {
	sed -n '/<<JSON$/,/^JSON$/{/JSON$/d; s/[$][A-Z]*_PORT/0/; p}' "$readme" |
		jq -n 'input | .mysql.user = "relmq" | del(.rabbitmq)'
}

if [[ -s $config ]]; then
	before=$(<"$config")
else
	before=$(from_readme)
fi
jq --argjson mysql "$RELMQ_MYSQL_PORT" --argjson amqp "$RELMQ_AMQP_PORT" --arg database "$RELMQ_MYSQL_DATABASE" \
	--arg api "http://127.0.0.1:$RELMQ_MGMT_PORT" --arg option "${3:-}" '
	.mysql += {port: $mysql, database: $database} | del(.broker) |
	if $option == "--no-broker" then {broker: "none"} + . else
		.rabbitmq //= {host: "127.0.0.1", vhost: "/", user: "relmq", password_file: "rabbitmq.password"} |
		.rabbitmq += {port: $amqp, management_url: $api}
	end' \
	<<<"$before" >"$config.new"
mv -- "$config.new" "$config"
printf '%s\n' "$RELMQ_MYSQL_PASSWORD" >"$dir/mysql.password"
printf '%s\n' "$RELMQ_AMQP_PASSWORD" >"$dir/rabbitmq.password"
