-- The bindings that `relmq setup` has made. It removes no others. Without a broker, the relay routes by these rows.
CREATE TABLE IF NOT EXISTS relmq_binding (
	queue VARBINARY(255) NOT NULL,
	exchange VARBINARY(255) NOT NULL,
	routing_key VARBINARY(255) NOT NULL,
	PRIMARY KEY (queue, exchange, routing_key)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- One row, which says where the outbox's messages go. Without the row they go to RabbitMQ, if a relay has ever run.
CREATE TABLE IF NOT EXISTS relmq_broker (
	id TINYINT UNSIGNED NOT NULL COMMENT 'always 1',
	broker VARBINARY(16) NOT NULL COMMENT 'rabbitmq or none',
	changed_at DATETIME(6) NOT NULL COMMENT 'UTC',
	PRIMARY KEY (id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;
