-- The queues that were retired, and which queue now stands for each.
CREATE TABLE IF NOT EXISTS relmq_retired (
	queue VARBINARY(255) NOT NULL,
	inbox VARBINARY(255) NOT NULL COMMENT 'the name that the queue had in message_inbox',
	renamed_to VARBINARY(255) NOT NULL COMMENT 'the queue that has kept that name and the messages; empty: none',
	retired_at DATETIME(6) NOT NULL COMMENT 'UTC',
	PRIMARY KEY (queue)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;
