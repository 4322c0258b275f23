-- One row is one saga. Only the coordinator and `relmq saga` write here.
-- id: the message id of the start. name: the kind of saga.
-- state: 1 RUNNING, 2 UNDOING, 3 STUCK, 4 DONE, 5 UNDONE.
-- step: the step whose answer is awaited, "undo" for the saga's own undo, empty at the end.
-- reason: why the saga is undone, and while it is STUCK, why the undo failed.
-- due_at: when the awaited answer is late, NULL when the saga is STUCK or over. timeout_id: the time-out in the outbox.
-- state_at: when the state began.
-- plan, progress and history are JSON, described in consumer/handlers/saga/README.md.
-- business_key, type, content_type and payload are those of the start.
CREATE TABLE IF NOT EXISTS message_saga (
	id VARBINARY(150) NOT NULL,
	name VARBINARY(32) NOT NULL,
	state TINYINT UNSIGNED NOT NULL,
	step VARBINARY(32) NOT NULL DEFAULT '',
	reason VARCHAR(1024) NOT NULL DEFAULT '',
	started_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	state_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	due_at TIMESTAMP(6) NULL DEFAULT NULL,
	timeout_id VARBINARY(255) NOT NULL DEFAULT '',
	plan MEDIUMTEXT NOT NULL,
	progress MEDIUMTEXT NOT NULL,
	history MEDIUMTEXT NOT NULL,
	business_key VARBINARY(255) NOT NULL DEFAULT '',
	type VARBINARY(255) NOT NULL DEFAULT '',
	content_type VARBINARY(255) NOT NULL DEFAULT '',
	payload LONGBLOB NOT NULL,
	PRIMARY KEY (id, name),
	KEY state (state, name, state_at),
	KEY due_at (due_at),
	KEY business_key (business_key)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;
