#!/usr/bin/env bash
#
# readme_config.sh STACK DIR [--no-broker] - write a configuration with the tutorial's queue for a stack:
# DIR/relmq.json and its password files. An existing configuration keeps its edits; only the ports, the database and the
# choice of the broker are written anew.

set -euo pipefail
stack=$1
dir=$2
config=$dir/relmq.json
umask 077

# shellcheck source=/dev/null
. "$stack/env"

first_config() {
	jq -n '{ mysql: {host: "127.0.0.1", user: "relmq", password_file: "mysql.password"},
		consumer: {queues: [{queue: "orders", handler: {kind: "sql", statements: [
			"INSERT INTO shipments (order_id, customer) VALUES (:payload.order_id, :business_key)"]}}]}}'
}

if [[ -s $config ]]; then
	before=$(<"$config")
else
	before=$(first_config)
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
