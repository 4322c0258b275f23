-- relmq's tables and views, as a new installation gets them: schema version 6 with all additions. The migrations beside
-- this file bring an older database to the same state, which a test checks. TABLES.md names the code that writes each
-- table, and lists the special values.
--
-- tables_page.py makes the manual's page for DBAs from this file. It copies the comment above each table, which must
-- have the parts "Written by:", "Size:" and "Deleted:". Write those comments for a reader who does not know the code.
--
-- Ids and keys are byte strings, so that no collation folds case, accents or trailing spaces. Where applications write
-- them, their columns are wider than the allowed length: without strict mode a server cuts a value to the column's
-- width, and the CHECK then still refuses the value. A writer sees the constraint's name in the error.
--
-- TIMESTAMP stores a moment, and not the writer's local time. Each such column has an explicit default, because old
-- servers otherwise add ON UPDATE. Every DATETIME is in UTC.
--
-- A column that an addition has brought is INVISIBLE (MariaDB, and MySQL from 8.0.23). That keeps it out of SELECT *,
-- and out of an INSERT without a list of columns, so SQL for earlier releases keeps working. In such a column, NULL
-- means "not known" unless its comment says otherwise.
--
-- InnoDB reads MERGE_THRESHOLD from a table's comment. By default it tries to merge a page with its neighbour at every
-- delete that leaves the page less than half full. The outbox and the inbox lose their rows in order, so that work is
-- wasted: the page is about to become empty. The outbox still merges below 10 %, or each scheduled row between sent
-- ones would keep a whole page.

-- --- Sending -----------------------------------------------------------------------------------------------------

-- The messages that wait to be published, one in each row. An application inserts a row in the same transaction as the
-- change that the message announces. Only `routing_key` and `payload` are required.
-- Written by: Applications, handlers and relmq's commands insert. The relay updates and deletes.
-- Size: One row for each unsent or scheduled message, so the table is small but very busy. It grows while the relay or
-- the broker is down. With `publisher.keep_sent` or the audit, it also keeps every sent row.
-- Deleted: The relay deletes a row when the broker has confirmed its message. If the relay is set to keep sent rows, it
-- deletes them after `publisher.sent_retention` (7 days by default). A row that the relay has given up sending (status
-- 3, ABANDONED) stays until an operator retries or deletes it.
CREATE TABLE IF NOT EXISTS message_outbox (
	id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT,
	-- The default is a UUID of version 7, which rises with time, so an inbox grows at one end.
	-- 12 digits: milliseconds since 1970 at the start of the statement. NOW() would repeat an hour when summer time
	-- ends.
	-- 3 digits after the 7: they rise ten times a second, and keep the rows of a long INSERT nearly in order.
	-- 15 digits after the 8: a hash of UUID(), which differs for each row and server. MariaDB 10.6 has no
	-- RANDOM_BYTES(). UUID() also makes a server with binlog_format = MIXED log the rows, so a replica gets the same
	-- ids. CONVERT keeps the character set of the connection out of the id.
	msg_id VARBINARY(1024) NOT NULL DEFAULT (LOWER(CONVERT(CONCAT(
		INSERT(LPAD(HEX(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000), 12, '0'),
			9, 0, '-'),
		'-7', LEFT(UUID(), 3),
		'-8', INSERT(LEFT(SHA2(UUID(), 256), 15), 4, 0, '-')) USING ascii))),
	business_key VARBINARY(1024) NOT NULL DEFAULT '',
	exchange VARBINARY(1024) NOT NULL DEFAULT '',
	routing_key VARBINARY(1024) NOT NULL,
	type VARBINARY(1024) NOT NULL DEFAULT '',
	content_type VARBINARY(1024) NOT NULL DEFAULT 'application/octet-stream',
	headers JSON NULL,
	properties JSON NULL,
	-- A CHECK forbids NULL: without strict mode, NOT NULL would turn a missing payload into an empty message.
	payload LONGBLOB NULL,
	next_retry_at TIMESTAMP(6) NULL DEFAULT NULL,
	-- 0 PENDING, 1 SENT (only when kept), 2 FAILED (refused, waits for next_retry_at), 3 ABANDONED (waits for an
	-- operator), 4 SCHEDULED (written with next_retry_at).
	status TINYINT UNSIGNED NOT NULL DEFAULT (CASE WHEN next_retry_at IS NULL THEN 0 ELSE 4 END),
	retry_count INT UNSIGNED NOT NULL DEFAULT 0,
	last_error VARCHAR(1024) NULL,
	created_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	updated_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6),
	key_hash INT UNSIGNED GENERATED ALWAYS AS
		(CRC32(CASE WHEN OCTET_LENGTH(business_key) = 0 THEN msg_id ELSE business_key END)) STORED,
	shard TINYINT UNSIGNED GENERATED ALWAYS AS
		(CRC32(CASE WHEN OCTET_LENGTH(business_key) = 0 THEN msg_id ELSE business_key END) MOD 16) STORED,
	PRIMARY KEY (id),
	-- The next three keys depend on the configuration (common/outbox/indexes.c). With `defaults`, the outbox gets
	-- version 7: `ready` ends with next_retry_at, and the other two exist only if something needs them.
	KEY ready (status, shard, id, key_hash),
	KEY due (status, next_retry_at),
	KEY msg_id (msg_id),
	CONSTRAINT outbox_msg_id_1_to_255_bytes CHECK (OCTET_LENGTH(msg_id) BETWEEN 1 AND 255),
	CONSTRAINT outbox_business_key_0_to_255_bytes CHECK (OCTET_LENGTH(business_key) <= 255),
	CONSTRAINT outbox_exchange_0_to_255_bytes CHECK (OCTET_LENGTH(exchange) <= 255),
	CONSTRAINT outbox_routing_key_1_to_255_bytes CHECK (OCTET_LENGTH(routing_key) BETWEEN 1 AND 255),
	CONSTRAINT outbox_type_0_to_255_bytes CHECK (OCTET_LENGTH(type) <= 255),
	CONSTRAINT outbox_content_type_0_to_255_bytes CHECK (OCTET_LENGTH(content_type) <= 255),
	CONSTRAINT outbox_headers_is_json_object CHECK (JSON_TYPE(headers) = 'OBJECT'),
	CONSTRAINT outbox_properties_is_json_object CHECK (JSON_TYPE(properties) = 'OBJECT'),
	CONSTRAINT outbox_payload_is_given CHECK (payload IS NOT NULL),
	CONSTRAINT outbox_next_retry_at_is_a_date CHECK (YEAR(next_retry_at) >= 1970),
	CONSTRAINT outbox_status_0_to_4 CHECK (status <= 4),
	CONSTRAINT outbox_waiting_row_has_next_retry_at CHECK
		(status NOT IN (2, 4) OR next_retry_at IS NOT NULL)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin COMMENT='MERGE_THRESHOLD=10';

-- A view of the outbox for people to read. It shows byte strings as text, and the status by its name. A string that is
-- not UTF-8 appears as 0x and hex digits. For a payload that is not UTF-8, the view shows only the size.
CREATE OR REPLACE SQL SECURITY INVOKER VIEW message_outbox_text AS
SELECT
	id,
	CASE WHEN CAST(CONVERT(msg_id USING utf8mb4) AS BINARY) = msg_id
		THEN CONVERT(msg_id USING utf8mb4) ELSE CONCAT('0x', HEX(msg_id)) END AS msg_id,
	CASE WHEN CAST(CONVERT(business_key USING utf8mb4) AS BINARY) = business_key
		THEN CONVERT(business_key USING utf8mb4) ELSE CONCAT('0x', HEX(business_key)) END AS business_key,
	CASE WHEN CAST(CONVERT(exchange USING utf8mb4) AS BINARY) = exchange
		THEN CONVERT(exchange USING utf8mb4) ELSE CONCAT('0x', HEX(exchange)) END AS exchange,
	CASE WHEN CAST(CONVERT(routing_key USING utf8mb4) AS BINARY) = routing_key
		THEN CONVERT(routing_key USING utf8mb4) ELSE CONCAT('0x', HEX(routing_key)) END AS routing_key,
	CASE WHEN CAST(CONVERT(type USING utf8mb4) AS BINARY) = type
		THEN CONVERT(type USING utf8mb4) ELSE CONCAT('0x', HEX(type)) END AS type,
	CASE WHEN CAST(CONVERT(content_type USING utf8mb4) AS BINARY) = content_type
		THEN CONVERT(content_type USING utf8mb4) ELSE CONCAT('0x', HEX(content_type)) END AS content_type,
	headers,
	properties,
	OCTET_LENGTH(payload) AS payload_bytes,
	CASE WHEN CAST(CONVERT(payload USING utf8mb4) AS BINARY) = payload
		THEN CONVERT(payload USING utf8mb4) END AS payload_text,
	CASE status WHEN 0 THEN 'PENDING' WHEN 1 THEN 'SENT' WHEN 2 THEN 'FAILED'
		WHEN 3 THEN 'ABANDONED' WHEN 4 THEN 'SCHEDULED' END AS status,
	retry_count,
	next_retry_at,
	last_error,
	created_at,
	updated_at,
	key_hash,
	shard
FROM message_outbox;

-- The running relays, which use this table to share the outbox among themselves.
-- Written by: Each relay.
-- Size: One row for each relay.
-- Deleted: A relay deletes its row when it stops. Other relays delete the row of a dead relay after an hour.
CREATE TABLE IF NOT EXISTS outbox_relay (
	owner VARBINARY(1024) NOT NULL,
	expires_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- JSON, written at each renewal of the lease: `stats` has the numbers of relmq/publisher.h, and `breakers` the
	-- paused destinations.
	report LONGTEXT NULL,
	PRIMARY KEY (owner),
	CONSTRAINT relay_owner_1_to_255_bytes CHECK (OCTET_LENGTH(owner) BETWEEN 1 AND 255)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The outbox's rows are divided into 16 groups, the shards, so that several relays can share the work. This table says
-- which relay may send the rows of each shard, and until when.
-- Written by: Relays, and `relmq setup`.
-- Size: Always 16 rows.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS outbox_lease (
	shard TINYINT UNSIGNED NOT NULL,
	owner VARBINARY(1024) NOT NULL DEFAULT '',
	-- Rises at every change of owner, and fences late writes of an earlier owner.
	epoch BIGINT UNSIGNED NOT NULL DEFAULT 0,
	expires_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- The same in all rows: the outbox's virtual host, the one that it has left while queues may still be there,
	-- and 1 if only `relmq setup --move-outbox` moves it.
	vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	former_vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	vhost_pinned TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- When the outbox left former_vhost (UTC), and the shard's epoch at that time.
	moved_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	moved_epoch BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- In a database of a release before 0.8.0: when a relay's file has confirmed today's defaults (UTC).
	confirmed_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (shard),
	CONSTRAINT lease_shard_0_to_15 CHECK (shard <= 15),
	CONSTRAINT lease_owner_0_to_255_bytes CHECK (OCTET_LENGTH(owner) <= 255)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- All sixteen shards, without an owner.
INSERT IGNORE INTO outbox_lease (shard, expires_at) VALUES
	(0, '2000-01-01 00:00:00'), (1, '2000-01-01 00:00:00'), (2, '2000-01-01 00:00:00'),
	(3, '2000-01-01 00:00:00'), (4, '2000-01-01 00:00:00'), (5, '2000-01-01 00:00:00'),
	(6, '2000-01-01 00:00:00'), (7, '2000-01-01 00:00:00'), (8, '2000-01-01 00:00:00'),
	(9, '2000-01-01 00:00:00'), (10, '2000-01-01 00:00:00'), (11, '2000-01-01 00:00:00'),
	(12, '2000-01-01 00:00:00'), (13, '2000-01-01 00:00:00'), (14, '2000-01-01 00:00:00'),
	(15, '2000-01-01 00:00:00');

-- The list of the application's own outbox tables that the relay reads. `relmq adopt` adds a table to the list. The
-- columns from `row_id` to `unknown_status` contain SQL that the relay runs. In that SQL, NEW stands for a row of the
-- application's table.
-- Written by: `relmq adopt` writes the columns up to `known_tables`, and relays write the others.
-- Size: One row for each application table that the relay reads.
-- Deleted: `relmq adopt --undo` deletes a table's row.
CREATE TABLE IF NOT EXISTS relmq_adoption (
	id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT COMMENT 'new for each mapping',
	in_database VARCHAR(64) NOT NULL COMMENT 'empty for the database of this row',
	name VARCHAR(64) NOT NULL,
	home VARCHAR(64) NOT NULL COMMENT 'the database in which this row was written',
	command TEXT NOT NULL,
	row_id TEXT NOT NULL,
	row_index TEXT NOT NULL,
	row_key TEXT NOT NULL,
	row_order TEXT NOT NULL,
	unsent TEXT NOT NULL,
	payload TEXT NOT NULL,
	message TEXT NOT NULL,
	mark TEXT NULL COMMENT 'NULL if sent rows are deleted',
	unknown_status TEXT NULL COMMENT 'the status is neither sent nor unsent; NULL without a status',
	known_tables MEDIUMTEXT NOT NULL COMMENT 'JSON: the CRC32 of the name of each table beside it',
	expected_at DATETIME(6) NOT NULL COMMENT 'UTC: when a relay should write here again',
	last_error TEXT NULL,
	oldest_row VARCHAR(255) NULL COMMENT 'the first row that could not be moved',
	oldest_since DATETIME(6) NULL COMMENT 'UTC',
	left_in VARCHAR(64) NULL COMMENT 'a table that was swapped away with unsent rows',
	unknown_rows BIGINT UNSIGNED NOT NULL DEFAULT 0 COMMENT 'for which unknown_status is true',
	-- If message ids are made of row ids. JSON: the highest rows that relays have taken, each as [row id, checksum
	-- of the payload].
	highest_taken TEXT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The table has given its ids again, so an unsent row with this id or a lower one stops it. NULL: that was not
	-- seen.
	reused_up_to BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (id),
	UNIQUE KEY name (in_database, name)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- --- Consuming ---------------------------------------------------------------------------------------------------

-- The ids of the messages that each consumer has handled. A consumer recognises a duplicate by finding its id here. Do
-- not add another unique index to this table, because that would lock gaps and cause deadlocks between consumers.
-- Written by: Consumers. An HTTP service or a program that acts as a handler may also record its handled messages here,
-- in its own transactions.
-- Size: One row for each message that was handled within `consumer.inbox_retention`. This is usually relmq's largest
-- table.
-- Deleted: Each consumer deletes the ids of its own queues after `consumer.inbox_retention` (30 days by default). The
-- ids of a queue that was removed with `relmq queue retire` stay until you run `relmq purge ids`.
CREATE TABLE IF NOT EXISTS message_inbox (
	consumer VARBINARY(1024) NOT NULL,
	msg_id VARBINARY(1024) NOT NULL,
	-- 1 DONE, 2 PROCESSING (begun, outcome unknown). Only DONE makes a later copy a duplicate.
	state TINYINT UNSIGNED NOT NULL DEFAULT 1,
	-- lease_owner, lease_until and epoch belong to PROCESSING.
	lease_owner VARBINARY(1024) NOT NULL DEFAULT '',
	lease_until TIMESTAMP(6) NULL DEFAULT NULL,
	epoch BIGINT UNSIGNED NOT NULL DEFAULT 0,
	-- The starts that were committed before the handler ran.
	attempts INT UNSIGNED NOT NULL DEFAULT 0,
	created_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- The time of completion, from which the retention counts. In a PROCESSING row, the last start.
	processed_at TIMESTAMP(6) NULL DEFAULT (CASE WHEN state = 1 THEN CURRENT_TIMESTAMP(6) END),
	-- Of the payload that claimed this id, so that a consumer parks another payload with the same id.
	payload_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- With once_per: no handler has run, because the message with this id had done the same step for the entity.
	duplicate_of VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- With once_per: what an external handler gets in place of msg_id as its idempotency key. NULL: msg_id.
	idempotency_key VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- With once_per and an external handler: hashes of the entity and step that the calls were for, and of the
	-- text of once_per. They show whether a message has been changed since, or the configuration.
	step_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	once_per_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- With once_per and an external handler: while it equals epoch, no call of the message has had an effect.
	untouched_epoch BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- Lets `relmq trace --key` find finished messages. It has no index, which would slow down each claim.
	business_key_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- A hash of the message's type, or else of an event's routing key. NULL: it has neither, or that is not known.
	type_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (consumer, msg_id),
	-- The name comes first, because each consumer deletes its own rows after its own retention.
	KEY processed_at (consumer, processed_at),
	CONSTRAINT inbox_consumer_1_to_255_bytes CHECK (OCTET_LENGTH(consumer) BETWEEN 1 AND 255),
	CONSTRAINT inbox_msg_id_1_to_255_bytes CHECK (OCTET_LENGTH(msg_id) BETWEEN 1 AND 255),
	CONSTRAINT inbox_lease_owner_0_to_255_bytes CHECK (OCTET_LENGTH(lease_owner) <= 255),
	CONSTRAINT inbox_state_1_or_2 CHECK (state IN (1, 2)),
	CONSTRAINT inbox_done_row_has_processed_at CHECK (state <> 1 OR processed_at IS NOT NULL)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin COMMENT='MERGE_THRESHOLD=1';

-- Whole messages that wait in the database: for a retry, for a service that is down, or behind an earlier message of
-- their business key. The messages of one key run in the order of `position`. Without a broker, every message passes
-- through this table.
-- Written by: Consumers, and the commands that retry, park or replay messages. Without a broker, also the relay.
-- Size: Usually almost empty. It grows by whole messages, with their payloads, while handlers fail or fall behind.
-- Deleted: The consumer deletes a row when its message is done or parked. No row is deleted because of its age.
CREATE TABLE IF NOT EXISTS message_deferred (
	position BIGINT UNSIGNED NOT NULL AUTO_INCREMENT,
	consumer VARBINARY(1024) NOT NULL,
	business_key VARBINARY(1024) NOT NULL,
	msg_id VARBINARY(1024) NOT NULL,
	-- properties and headers are in AMQP encoding, because JSON has no type for timestamps or bytes.
	properties LONGBLOB NOT NULL,
	headers LONGBLOB NOT NULL,
	payload LONGBLOB NOT NULL,
	attempts INT UNSIGNED NOT NULL DEFAULT 0,
	next_attempt_at TIMESTAMP(6) NULL DEFAULT NULL,
	reason VARCHAR(1024) NULL,
	created_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- How often the row was given to a handler without a recorded outcome. A value above 0 after the lease means
	-- that the consumer died, perhaps because of this message, so the message then runs isolated.
	starts INT UNSIGNED NOT NULL DEFAULT 0,
	-- How often the message arrived again while it had this row. A parked message may be replayed before its row is
	-- deleted. The count then shows the consumer that the row is needed again.
	copies INT UNSIGNED NOT NULL DEFAULT 0,
	-- The named lock of the key scheduler that has leased the row. When that lock is free, the lease has ended.
	lease_lock VARBINARY(64) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- Not NULL: the message waits for its service. Its first failure, its last strike, or when it began to wait.
	judged_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The first failure that reached the service, from which outage_limit counts.
	failing_since DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- Failures since the last attempt while the service accepted other messages. NULL: there was none.
	strikes INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- Without a broker: the latest x-relmq-created-us of the `copies`. NULL: there is none, or it is not known.
	copy_created_us BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- With on_park: the row only keeps the place of this row of message_parked, and next_attempt_at is in 2038.
	-- NULL: the message is not parked.
	parked_id BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- As in message_inbox.
	type_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (consumer, business_key, position),
	UNIQUE KEY `position` (position),
	-- A redelivered message gets no second row.
	UNIQUE KEY msg_id (consumer, msg_id),
	KEY due (consumer, next_attempt_at),
	CONSTRAINT deferred_consumer_1_to_255_bytes CHECK (OCTET_LENGTH(consumer) BETWEEN 1 AND 255),
	CONSTRAINT deferred_business_key_1_to_255_bytes CHECK (OCTET_LENGTH(business_key) BETWEEN 1 AND 255),
	CONSTRAINT deferred_msg_id_1_to_255_bytes CHECK (OCTET_LENGTH(msg_id) BETWEEN 1 AND 255)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The consumer processes that are working on rows of `message_deferred`. Each process has a lease here, which it keeps
-- renewing. In `message_deferred`, the column `lease_lock` names the process that works on a row. Other processes may
-- take that row over when the named process's lease has run out.
-- Written by: Consumers.
-- Size: At most one row for each consumer process.
-- Deleted: A process deletes its row after an idle minute. Other consumers delete the row of a dead process after an
-- hour.
CREATE TABLE IF NOT EXISTS relmq_lease (
	owner VARBINARY(64) NOT NULL,
	expires_at DATETIME(6) NOT NULL COMMENT 'UTC',
	PRIMARY KEY (owner)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- Each row records that a step, such as shipping, has been done for an entity, such as order 4711, so that the step is
-- not done twice. A queue's setting `once_per` names a value in each message, such as the order's number. For such a
-- queue, the column `entity` has that value, and `step` has the message's type. A C handler can also record steps here,
-- and then chooses the entity and the step's name itself.
-- Written by: Consumers.
-- Size: Empty unless you use `once_per`, or steps in a C handler. Then one row for each step that was done within
-- `consumer.inbox_retention`.
-- Deleted: Each consumer deletes the rows of its own queues after `consumer.inbox_retention`. For a queue that was
-- removed with `relmq queue retire`, `relmq purge ids` deletes the rows that `once_per` has written.
CREATE TABLE IF NOT EXISTS message_step (
	consumer VARBINARY(1024) NOT NULL,
	entity VARBINARY(1024) NOT NULL,
	step VARBINARY(1024) NOT NULL,
	created_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- With once_per: the message that has the step. The step is done once the inbox has this id as done, with this
	-- payload. NULL: the row is not of once_per, and its step is done.
	msg_id VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	payload_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The idempotency key of an external handler's calls for this step. NULL: msg_id.
	idempotency_key VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The CRC32 of the text of once_per. After a change of that text, the same entity may be another thing.
	once_per_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- As in message_inbox.
	business_key_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- Of the values that the queue's `compare` names. NULL: only a message with the same payload is a repeat.
	compare_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (consumer, entity, step),
	KEY created_at (consumer, created_at),
	CONSTRAINT step_consumer_1_to_255_bytes CHECK (OCTET_LENGTH(consumer) BETWEEN 1 AND 255),
	CONSTRAINT step_entity_1_to_255_bytes CHECK (OCTET_LENGTH(entity) BETWEEN 1 AND 255),
	CONSTRAINT step_step_1_to_255_bytes CHECK (OCTET_LENGTH(step) BETWEEN 1 AND 255)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The state of each saga, with the message that has started it.
-- Written by: The consumer that coordinates the saga, and `relmq saga`.
-- Size: Empty unless you use sagas. Then one row for each saga that is open, or has ended within its `retention`.
-- Deleted: The coordinating consumer deletes an ended saga after the saga's `retention` (30 days by default). If the
-- configuration no longer has that kind of saga, its rows stay until you run `relmq purge sagas`.
CREATE TABLE IF NOT EXISTS message_saga (
	-- The message id of the start, and the kind of saga.
	id VARBINARY(150) NOT NULL,
	name VARBINARY(32) NOT NULL,
	-- 1 RUNNING, 2 UNDOING, 3 STUCK, 4 DONE, 5 UNDONE.
	state TINYINT UNSIGNED NOT NULL,
	-- The step whose answer is awaited; "undo" for the saga's own undo; empty at the end.
	step VARBINARY(32) NOT NULL DEFAULT '',
	-- Why the saga is undone, and while it is STUCK, why the undo failed.
	reason VARCHAR(1024) NOT NULL DEFAULT '',
	started_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- When the state began.
	state_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- When the awaited answer is late; NULL when the saga is STUCK or over.
	due_at TIMESTAMP(6) NULL DEFAULT NULL,
	-- The id of the time-out in the outbox.
	timeout_id VARBINARY(255) NOT NULL DEFAULT '',
	-- plan, progress and history are JSON, described in consumer/handlers/saga/README.md.
	plan MEDIUMTEXT NOT NULL,
	progress MEDIUMTEXT NOT NULL,
	history MEDIUMTEXT NOT NULL,
	-- The last four columns are those of the start.
	business_key VARBINARY(255) NOT NULL DEFAULT '',
	type VARBINARY(255) NOT NULL DEFAULT '',
	content_type VARBINARY(255) NOT NULL DEFAULT '',
	payload LONGBLOB NOT NULL,
	PRIMARY KEY (id, name),
	KEY state (state, name, state_at),
	KEY due_at (due_at),
	KEY business_key (business_key)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- --- Failures and actions ----------------------------------------------------------------------------------------

-- The first and the latest failure of each message that has failed at a consumer. A failed message may wait in a
-- RabbitMQ queue, for a retry or because it is parked. With this table, relmq can find such a message without reading
-- those queues. The table also shows whether a later message has overtaken a parked one. A message that is DONE in
-- `message_inbox` is done, even if its row here says that it has failed.
-- Written by: Consumers, and the commands that park, replay or drop messages.
-- Size: One row, without the payload, for each message that has failed within `consumer.inbox_retention`.
-- Deleted: Each consumer deletes the rows of its own queues `consumer.inbox_retention` after their last failure.
CREATE TABLE IF NOT EXISTS message_failure (
	consumer VARBINARY(255) NOT NULL,
	msg_id VARBINARY(255) NOT NULL,
	queue VARBINARY(255) NOT NULL,
	business_key VARBINARY(255) NOT NULL DEFAULT '',
	-- 1 waits for a retry, 2 parked, 3 done later, 4 replayed, 5 dropped, 6 waits in message_deferred, 7 a command
	-- of a saga that was answered "failed".
	state TINYINT UNSIGNED NOT NULL,
	-- For the states 1 and 6 the time of the next attempt, otherwise the time at which the state began.
	state_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	attempt INT UNSIGNED NOT NULL DEFAULT 1,
	failures INT UNSIGNED NOT NULL DEFAULT 1,
	reason VARCHAR(1024) NOT NULL DEFAULT '',
	failed_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	first_reason VARCHAR(1024) NOT NULL DEFAULT '',
	first_failed_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- Which copy of the message has failed last: its header x-relmq-created-us (0: it has none) and its payload's
	-- hash. While that copy waits for a retry or is parked, other copies are duplicates. Both values count only if
	-- copy_failed_at equals failed_at, because older consumers write only failed_at.
	copy_created_us BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	copy_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	copy_failed_at TIMESTAMP(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- When the message was first parked, which is its place in the order of its key.
	parked_at TIMESTAMP(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The hash of that key, while consumers watch for its later messages. NULL: they do not watch.
	order_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The id of the later message that has started last. NULL: there is none.
	followed_by VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The id of a later message that has taken effect. NULL: none is known.
	overtaken_by VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The type_hash of the copy that has failed last, as in message_inbox.
	copy_type_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (consumer, msg_id),
	KEY msg_id (msg_id),
	KEY business_key (business_key, failed_at),
	KEY state (queue, state, state_at),
	KEY failed_at (consumer, failed_at),
	KEY watched (consumer, order_hash, followed_by, parked_at)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The parked messages that are kept in the database, and not in a parking queue of the broker. The columns `msg_id`,
-- `properties`, `headers` and `payload` contain the message itself, and `queue` says where it has failed. Columns such
-- as `business_key` and `type` repeat parts of the message, so that you can search by them.
-- Written by: `relmq parked`, `relmq waiting park`, and consumers that run without a broker or have a queue with
-- `on_park`. An operator may set `replay_at` to have a message replayed.
-- Size: One row, with the payload, for each parked or replayed message.
-- Deleted: `relmq parked drop` deletes a row. The row of a replayed message stays until you run `relmq purge unparked`.
CREATE TABLE IF NOT EXISTS message_parked (
	id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT,
	queue VARBINARY(1024) NOT NULL,
	-- NULL for a message without an id.
	msg_id VARBINARY(1024) NULL,
	business_key VARBINARY(1024) NOT NULL DEFAULT '',
	type VARBINARY(1024) NOT NULL DEFAULT '',
	reason VARCHAR(1024) NOT NULL DEFAULT '',
	attempts BIGINT NOT NULL DEFAULT 1,
	exchange VARBINARY(1024) NULL,
	routing_key VARBINARY(1024) NULL,
	published_at TIMESTAMP(6) NULL DEFAULT NULL,
	parked_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- An operator sets it, and at that time the message is sent back to its queue. While the message is in flight,
	-- it is the time of the next attempt.
	replay_at TIMESTAMP(6) NULL DEFAULT NULL,
	-- When the replayed message arrived.
	replayed_at TIMESTAMP(6) NULL DEFAULT NULL,
	-- properties and headers are JSON stored as text, so that no server changes order or digits.
	properties LONGTEXT NOT NULL,
	headers LONGTEXT NOT NULL,
	payload LONGBLOB NOT NULL,
	-- Covers the whole message, and is kept until the replay. So a copy that is redelivered after a crash before
	-- the ack makes no second row.
	digest VARBINARY(32) NULL,
	-- With on_park: the position of the row of message_deferred that keeps this message's place in its key's list.
	-- NULL: the message holds no key.
	placeholder BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (id),
	UNIQUE KEY digest (digest),
	KEY replay (replayed_at, replay_at),
	KEY queue (queue, parked_at),
	KEY msg_id (msg_id),
	KEY business_key (business_key)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- A view of `message_parked` for people to read, which shows byte strings as text. To have a message replayed, you can
-- also set `replay_at` through the view.
CREATE OR REPLACE SQL SECURITY INVOKER VIEW message_parked_text AS
SELECT
	id,
	CASE WHEN CAST(CONVERT(queue USING utf8mb4) AS BINARY) = queue
		THEN CONVERT(queue USING utf8mb4) ELSE CONCAT('0x', HEX(queue)) END AS queue,
	CASE WHEN CAST(CONVERT(msg_id USING utf8mb4) AS BINARY) = msg_id
		THEN CONVERT(msg_id USING utf8mb4) ELSE CONCAT('0x', HEX(msg_id)) END AS msg_id,
	CASE WHEN CAST(CONVERT(business_key USING utf8mb4) AS BINARY) = business_key
		THEN CONVERT(business_key USING utf8mb4) ELSE CONCAT('0x', HEX(business_key)) END AS business_key,
	CASE WHEN CAST(CONVERT(type USING utf8mb4) AS BINARY) = type
		THEN CONVERT(type USING utf8mb4) ELSE CONCAT('0x', HEX(type)) END AS type,
	reason,
	attempts,
	CASE WHEN CAST(CONVERT(exchange USING utf8mb4) AS BINARY) = exchange
		THEN CONVERT(exchange USING utf8mb4) ELSE CONCAT('0x', HEX(exchange)) END AS exchange,
	CASE WHEN CAST(CONVERT(routing_key USING utf8mb4) AS BINARY) = routing_key
		THEN CONVERT(routing_key USING utf8mb4) ELSE CONCAT('0x', HEX(routing_key)) END AS routing_key,
	published_at,
	parked_at,
	replay_at,
	replayed_at,
	properties,
	headers,
	OCTET_LENGTH(payload) AS payload_bytes,
	CASE WHEN CAST(CONVERT(payload USING utf8mb4) AS BINARY) = payload
		THEN CONVERT(payload USING utf8mb4) END AS payload_text
FROM message_parked;

-- A log of operators' actions, such as replaying or dropping messages, by a command or on the web page. Each action has
-- one row whose `action_id` is NULL, and one further row for each message that it has touched. Delivery never depends
-- on this table.
-- Written by: relmq's commands, and `relmq serve`.
-- Size: One row for each action and for each touched message. The row of a dropped or edited message contains that
-- whole message.
-- Deleted: `relmq serve` deletes the rows after `serve.action_retention` (90 days by default). Without `relmq serve`,
-- consumers do that.
CREATE TABLE IF NOT EXISTS message_action (
	id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT,
	action_id BIGINT UNSIGNED NULL,
	created_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	subject VARBINARY(255) NOT NULL COMMENT 'the work queue, or the kind of saga; empty for the outbox',
	kind VARCHAR(16) NULL,
	who VARCHAR(255) NULL,
	why VARCHAR(1024) NULL,
	what VARCHAR(1024) NULL,
	-- 1 running, 2 done, 3 failed.
	state TINYINT UNSIGNED NULL,
	done BIGINT UNSIGNED NULL,
	total BIGINT UNSIGNED NULL,
	-- A result in a running action asks it to stop.
	result VARCHAR(1024) NULL,
	-- The time of the last progress.
	seen_at TIMESTAMP(6) NULL DEFAULT NULL,
	-- The named lock that the action's process holds. State 1 with a free lock: the action was cut short.
	run_lock VARCHAR(64) NULL,
	-- Makes a second click on the page find the first one's row.
	token VARBINARY(64) NULL,
	msg_id VARBINARY(255) NULL,
	-- Before an edit or a drop: the whole message, as the line that `relmq parked import` reads.
	message LONGTEXT NULL,
	-- The body after an edit.
	new_body LONGBLOB NULL,
	-- What became of a message that the action has sent again: 1 succeeded, 2 failed again, 3 dropped by once_per,
	-- 4 its id was done before, 5 left to a later action. NULL: not known.
	outcome TINYINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (id),
	UNIQUE KEY token (token),
	KEY action_id (action_id),
	KEY subject (subject),
	KEY msg_id (msg_id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- --- Queues ------------------------------------------------------------------------------------------------------

-- What all consumers of a queue must agree on, such as its number of partitions, and whether it is paused.
-- Written by: `relmq setup`, consumers, `relmq serve`, and commands such as `relmq queue pause`.
-- Size: One row for each queue.
-- Deleted: `relmq queue retire` deletes the queue's row.
CREATE TABLE IF NOT EXISTS relmq_layout (
	queue VARBINARY(255) NOT NULL,
	epoch BIGINT NOT NULL DEFAULT 0 COMMENT 'rises when a resize ends',
	partitions INT NOT NULL DEFAULT 1 COMMENT '1: the work queue is consumed directly',
	-- A resize runs while `wanted` differs from `partitions`.
	wanted INT NOT NULL DEFAULT 1,
	highest INT NOT NULL DEFAULT 0 COMMENT 'the most partitions that the queue ever had',
	drained BIGINT UNSIGNED NOT NULL DEFAULT 0 COMMENT 'bit N: partition N has answered the marker of this epoch',
	changed_at DATETIME(6) NOT NULL COMMENT 'UTC: when the last resize began or ended',
	-- The virtual host, and the queue's name in message_inbox.
	vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	inbox VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The delays of the retry tiers that 0.7.0 has made, with commas between them. NULL once setup has deleted those.
	tiers VARBINARY(1000) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	prefetch INT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- 1: on_retry is "hold_key".
	holds_keys TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The first failure of the handler's service since it last accepted a message.
	failing_since DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- Bit N: partition N refuses messages that the broker has delivered many times.
	refusing BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The clock of progress: when a consumer last reported a finished message; when a consumer first saw work wait
	-- after that; and when the last such sight expires.
	finished_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	waiting_since DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	waiting_until DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- What the broker last had: in the work queue and its partitions, and in the parking queue.
	-- counted_at is NULL while the queue is not known to exist.
	ready BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	in_ladder BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	counted_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- A pause by hand. The queue is paused while paused_at is set and resumed_at is not.
	paused_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	resumed_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	paused_by VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	paused_why VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- With the key `rate`: when any process may begin the next call, in microseconds since 1970.
	next_call_us BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- How long the inbox remembers ids (0: for ever), for programs that lack the consumers' configuration. An id
	-- that was done before forgotten_until may have been purged. retention_at: when a consumer that writes both
	-- last wrote them, or finished a message.
	inbox_retention_ms BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	forgotten_until DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	retention_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- This database's name on the broker, as the one that consumes the queue; and where the database was at its
	-- last use.
	home VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	home_place VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- 1 while the outbox has no broker, and RabbitMQ may lack one of the queue's bindings.
	lacks_bindings TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- How many messages the service has refused since it last accepted one. The number counts only while
	-- refusals_since equals failing_since, because older consumers clear only failing_since.
	refusals INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	refusals_since DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- The queue's key_from, for relays that make its lists without a broker. NULL: none.
	key_from VARBINARY(1024) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- In a database of a release before 0.8.0: when the file of the queue's consumer has confirmed today's
	-- defaults (UTC).
	confirmed_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	-- Which replies a request may direct to the queue by its reply_to. 1: none; 2: any; 3: the answers to a saga's
	-- commands. NULL: no file of 0.8.0 or later consumes the queue.
	takes_replies TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (queue)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The bindings that `relmq setup` has made from exchanges to queues. Setup removes only these, and never a binding that
-- somebody else has made. Without a broker, the relay routes events by these rows.
-- Written by: `relmq setup`, and consumers. Setup postpones a new binding while a running consumer of the queue lacks
-- it in its configuration. Once all consumers have the binding, they make it and record it here.
-- Size: One row for each binding.
-- Deleted: `relmq setup --prune` and `relmq queue retire` delete the rows of the bindings that they remove.
CREATE TABLE IF NOT EXISTS relmq_binding (
	queue VARBINARY(255) NOT NULL,
	exchange VARBINARY(255) NOT NULL,
	routing_key VARBINARY(255) NOT NULL,
	-- When the binding was made. A binding that is older than this column has the time of the migration.
	recorded_at TIMESTAMP(6) NULL DEFAULT CURRENT_TIMESTAMP(6)
		/*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (queue, exchange, routing_key)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The bindings that `relmq setup` has added, except with a release before 0.5.0. A consumer whose configuration lacks
-- one of these bindings may have a handler that does not know the binding's events. So that consumer parks those events
-- instead of handling them. While such a consumer runs, setup also postpones a new binding. A postponed binding has a
-- row here, but none in `relmq_binding` yet.
-- Written by: `relmq setup`, and consumers.
-- Size: One row for each such binding.
-- Deleted: `relmq setup --prune` deletes a row when the binding has been removed, and none of its events can still be
-- waiting. `relmq queue retire` deletes the queue's rows.
CREATE TABLE IF NOT EXISTS relmq_binding_guard (
	queue VARBINARY(255) NOT NULL,
	exchange VARBINARY(255) NOT NULL,
	routing_key VARBINARY(255) NOT NULL,
	postponed TINYINT NOT NULL COMMENT '1: is made when all consumers of the queue have it in their files',
	consumed TINYINT NOT NULL DEFAULT 0 COMMENT '1: a consumer has had it in its file',
	PRIMARY KEY (queue, exchange, routing_key)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The queues that `relmq queue retire` has removed. If another queue has taken over a retired queue's messages,
-- `renamed_to` names that other queue. The audit and `relmq resend` then look for the messages there.
-- Written by: `relmq queue retire`.
-- Size: One row for each retired queue.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS relmq_retired (
	queue VARBINARY(255) NOT NULL,
	inbox VARBINARY(255) NOT NULL COMMENT 'the name that the queue had in message_inbox',
	renamed_to VARBINARY(255) NOT NULL COMMENT 'the queue that has kept that name and the messages; empty: none',
	retired_at DATETIME(6) NOT NULL COMMENT 'UTC',
	PRIMARY KEY (queue)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- Says whether the outbox's messages go to RabbitMQ, or stay in the database. The table may be empty. If a relay has
-- ever run on this database, an empty table means RabbitMQ.
-- Written by: `relmq setup`, and relays.
-- Size: At most one row.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS relmq_broker (
	id TINYINT UNSIGNED NOT NULL COMMENT 'always 1',
	broker VARBINARY(16) NOT NULL COMMENT 'rabbitmq or none',
	changed_at DATETIME(6) NOT NULL COMMENT 'UTC',
	PRIMARY KEY (id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- --- Checks ------------------------------------------------------------------------------------------------------

-- The result of each run of a check. `relmq adopt` also keeps a few rows here, which record the application tables that
-- it has adopted.
-- Written by: `relmq reconcile` when a check's run has ended, and `relmq adopt`.
-- Size: One row for each run of a check.
-- Deleted: Each run of a check deletes that check's rows that are older than `reconcile.retention` (90 days by
-- default). It keeps the row of the newest run, and that of the newest run that did not fail. The rows of a check that
-- is no longer configured stay.
CREATE TABLE IF NOT EXISTS message_check (
	id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT,
	name VARCHAR(64) NOT NULL,
	-- 1 EQUAL, 2 DIFFERS, 3 FAILED. A FAILED run has its reason in error, and all its counts are 0.
	outcome TINYINT UNSIGNED NOT NULL,
	started_at DATETIME(3) NOT NULL,
	ended_at DATETIME(3) NOT NULL,
	expected_rows BIGINT UNSIGNED NOT NULL DEFAULT 0,
	found_rows BIGINT UNSIGNED NOT NULL DEFAULT 0,
	missing BIGINT UNSIGNED NOT NULL DEFAULT 0,
	different BIGINT UNSIGNED NOT NULL DEFAULT 0,
	extra BIGINT UNSIGNED NOT NULL DEFAULT 0,
	twice BIGINT UNSIGNED NOT NULL DEFAULT 0,
	moving BIGINT UNSIGNED NOT NULL DEFAULT 0,
	repaired BIGINT UNSIGNED NOT NULL DEFAULT 0 COMMENT 'repairs that the run wrote',
	-- The rows of each side in the last run in which no side had shrunk to less than half, or in which the
	-- shrinking was accepted.
	usual_expected BIGINT UNSIGNED NOT NULL DEFAULT 0,
	usual_found BIGINT UNSIGNED NOT NULL DEFAULT 0,
	error VARCHAR(1024) NOT NULL DEFAULT '',
	-- A JSON array with the first findings of each kind: {"kind", "key", "expected", "found"}.
	examples MEDIUMTEXT NULL,
	PRIMARY KEY (id),
	KEY newest (name, id),
	KEY outcome (name, outcome, id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- A check compares two lists whose entries have a key, such as an order's number. When the lists differ for a key, the
-- check can send a repair, which is a message that corrects the difference. This table has one row for each such key,
-- with its latest repair. That row commits together with the repair's row in the outbox. If the repair is sent again,
-- it keeps its message id, so that it takes effect only once. (A `repeatable` repair gets a new id after the time
-- `settle`.) When a run of the check no longer finds the difference, it sets `closed_at`. If the lists differ for that
-- key again later, the new repair gets a new message id, and carries the ids of the earlier repairs (`earlier_ids`) in
-- a header. The consumer records those ids in the inbox, so that it skips an earlier repair that arrives late.
-- Written by: `relmq reconcile`.
-- Size: One row for each key that was repaired.
-- Deleted: A run of the check deletes the rows whose `closed_at` is more than `consumer.inbox_retention` ago.
CREATE TABLE IF NOT EXISTS message_repair (
	name VARCHAR(64) NOT NULL COMMENT 'of the check',
	key_digest BINARY(32) NOT NULL,
	check_key BLOB NOT NULL,
	repair_id VARCHAR(36) NOT NULL,
	original_id VARBINARY(255) NOT NULL DEFAULT '',
	earlier_ids VARCHAR(600) NOT NULL DEFAULT '' COMMENT 'newest first, with blanks between them',
	queue VARBINARY(255) NOT NULL,
	written_at DATETIME(6) NOT NULL COMMENT 'of the first message with this id',
	seen_at DATETIME(6) NOT NULL COMMENT 'when a run last found the difference',
	closed_at DATETIME(6) NULL,
	PRIMARY KEY (name, key_digest),
	KEY original (original_id),
	KEY closed (name, closed_at, seen_at)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The progress of the audit, which checks that each sent message has reached its consumer. A row says up to which time
-- the audit has checked a queue's messages, and how many of them are missing.
-- Written by: The audit, in `relmq serve` or `relmq audit`, and `relmq acknowledge`.
-- Size: One row for each audited queue.
-- Deleted: `relmq queue retire` deletes the queue's row. If the queue belongs to another service, the audit deletes the
-- row when that service no longer has the queue, and none of the queue's messages is missing.
CREATE TABLE IF NOT EXISTS relmq_audit (
	queue VARBINARY(255) NOT NULL,
	inbox VARBINARY(255) NOT NULL COMMENT 'the name of the queue in message_inbox',
	service VARBINARY(64) NOT NULL DEFAULT '' COMMENT 'the service that consumes the queue; empty: this database does',
	restored_us BIGINT NOT NULL DEFAULT 0 COMMENT 'the last restore of that service for which the cursor went back',
	began_at DATETIME(6) NOT NULL COMMENT 'nothing is claimed about what was sent before',
	cursor_at DATETIME(6) NOT NULL COMMENT 'the outbox was read up to this time of sending and cursor_id',
	cursor_id BIGINT UNSIGNED NOT NULL DEFAULT 0,
	accounted_at DATETIME(6) NULL COMMENT 'what was sent before has arrived, or counts as missing or unjudged',
	looked_at DATETIME(6) NULL COMMENT 'the end of the last round',
	obstacle VARCHAR(320) NOT NULL DEFAULT '' COMMENT 'why accounted_at does not move',
	empty_since DATETIME(6) NULL COMMENT 'each round since has found the parking queue empty',
	emptied_at DATETIME(6) NULL COMMENT 'what was parked before has left the parking queue',
	missing BIGINT NOT NULL DEFAULT 0,
	first_sent_at DATETIME(6) NULL COMMENT 'of the missing messages',
	last_sent_at DATETIME(6) NULL,
	examples VARBINARY(800) NULL COMMENT 'ids of missing messages',
	unjudged BIGINT NOT NULL DEFAULT 0 COMMENT 'not found, but may rightly be gone, or forgotten by the inbox',
	acknowledged_at DATETIME(6) NULL COMMENT 'the last time that a person gave up on missing messages',
	who VARCHAR(255) NULL,
	why VARCHAR(1024) NULL,
	-- Since when each round has met an obstacle. A harmless one, such as a pause, moves this time on with looked_at.
	stalled_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (queue)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The sent messages that the audit is still looking for, because their consumer has not finished them. They include
-- parked and missing messages.
-- Written by: The audit, and `relmq acknowledge`.
-- Size: Usually almost empty. A message that the audit still looks for has one row for each queue that should get it.
-- The rows have no payload.
-- Deleted: The audit deletes a row when it finds the message. If an operator has accepted the message's loss with
-- `relmq acknowledge`, the row stays until the message is older than the time for which the outbox keeps sent rows.
CREATE TABLE IF NOT EXISTS message_sought (
	queue VARBINARY(255) NOT NULL,
	msg_id VARBINARY(255) NOT NULL,
	state TINYINT UNSIGNED NOT NULL COMMENT '0 parked, 1 retrying, 2 may be in the broker, 3 absent, 4 missing',
	due_at DATETIME(6) NOT NULL COMMENT 'is sought again when the mark of the queue has passed this time',
	written_at DATETIME(6) NOT NULL,
	sent_at DATETIME(6) NOT NULL,
	has_priority TINYINT NOT NULL,
	may_vanish TINYINT NOT NULL COMMENT 'has an expiration, or went through an exchange whose rule is not known',
	PRIMARY KEY (queue, msg_id),
	KEY due (queue, state, due_at, sent_at),
	KEY msg_id (msg_id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The type of each exchange that a binding names. The type tells the audit which events to expect at a queue.
-- Written by: `relmq setup`.
-- Size: One row for each exchange.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS relmq_exchange (
	exchange VARBINARY(255) NOT NULL,
	type VARBINARY(64) NOT NULL COMMENT 'empty: relmq setup could not find it out',
	PRIMARY KEY (exchange)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- --- Monitoring --------------------------------------------------------------------------------------------------

-- What each consumer process reports about each of its queues, such as its state and its counts of messages.
-- `relmq status` reads the reports, and consumers use them to share the work.
-- Written by: Each consumer, every `consumer.report_interval` (5 s by default).
-- Size: One row for each process and queue.
-- Deleted: Consumers add the counts of an ended process to `relmq_consumer_sum`, and delete its rows here.
CREATE TABLE IF NOT EXISTS relmq_consumer (
	id VARBINARY(36) NOT NULL COMMENT 'new at each start',
	queue VARBINARY(255) NOT NULL,
	report TEXT NOT NULL COMMENT 'JSON',
	reported_at DATETIME(6) NOT NULL COMMENT 'UTC',
	expires_at DATETIME(6) NOT NULL COMMENT 'UTC',
	PRIMARY KEY (id, queue)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The message counts of consumer processes that have ended, summed for each queue. They keep a queue's totals from
-- falling when the rows of those processes are deleted from `relmq_consumer`.
-- Written by: Consumers.
-- Size: One row for each queue.
-- Deleted: `relmq queue retire` deletes the queue's row.
CREATE TABLE IF NOT EXISTS relmq_consumer_sum (
	queue VARBINARY(255) NOT NULL,
	report TEXT NOT NULL COMMENT 'JSON',
	reported_at DATETIME(6) NOT NULL COMMENT 'UTC: the newest report that was added',
	PRIMARY KEY (queue)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The heartbeats of relays and consumers, by which relmq notices that the database was restored from a backup. A
-- process that notices a restore records it in `relmq_loss`. That record survives even if the dump is still being
-- loaded. A dump loads its tables in the order of their names, so it has finished with `relmq_loss` before the old
-- heartbeats appear in `relmq_process`.
-- Written by: Each relay and consumer.
-- Size: One row for each start of a process.
-- Deleted: When a process starts, it deletes the rows of processes that stopped cleanly over an hour ago, and of those
-- whose last heartbeat is over 30 days old.
CREATE TABLE IF NOT EXISTS relmq_process (
	id VARBINARY(36) NOT NULL COMMENT 'new at each start',
	beats BIGINT NOT NULL,
	beat_at DATETIME(6) NOT NULL COMMENT 'UTC',
	expires_at DATETIME(6) NULL COMMENT 'UTC, or NULL after a clean stop',
	-- The server on which the process wrote its last heartbeat: server_uuid, on MariaDB server_id.
	server VARBINARY(36) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The incidents in which messages or their effects may have been lost. Either the database has gone back to an earlier
-- state, as in a restore, or the broker has lost a queue. In the first case, the column `queue` is empty. If an
-- operator accepts an unsafe setting of the database server, that is recorded here too.
-- Written by: Relays, consumers, `relmq serve`, and commands such as `relmq restored` and `relmq acknowledge`.
-- Size: One row for each loss, and for each accepted setting.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS relmq_loss (
	id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT,
	queue VARBINARY(255) NOT NULL DEFAULT '',
	intact_at DATETIME(6) NULL COMMENT 'UTC: the last moment that is known to be whole',
	noticed_at DATETIME(6) NOT NULL COMMENT 'UTC',
	messages BIGINT NOT NULL DEFAULT 0 COMMENT 'that the queue had at intact_at',
	evidence VARCHAR(255) NOT NULL,
	acknowledged_at DATETIME(6) NULL COMMENT 'UTC',
	who VARCHAR(255) NULL,
	why VARCHAR(1024) NULL,
	-- A setting of the server that can lose commits, and that a person has accepted. NULL: the row is a loss that
	-- happened.
	setting VARCHAR(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The problems that `relmq serve` has found, such as a queue without a consumer. Each occurrence of a problem is one
-- row, called a ticket, which also says whether its alerts have been delivered.
-- Written by: `relmq serve`.
-- Size: One row for each problem that is open, or has ended within `alerts.retention`.
-- Deleted: `relmq serve` deletes a row when its problem has been over for `alerts.retention` (30 days by default).
CREATE TABLE IF NOT EXISTS relmq_problem (
	id VARCHAR(36) NOT NULL,
	name VARCHAR(64) NOT NULL,
	subject VARBINARY(1024) NOT NULL,
	sentence TEXT NOT NULL,
	command TEXT NOT NULL,
	stands_still BOOLEAN NOT NULL DEFAULT 0,
	since DATETIME(3) NOT NULL COMMENT 'when the problem began, as far as known',
	first_yes_at DATETIME(3) NOT NULL,
	last_yes_at DATETIME(3) NOT NULL,
	first_no_at DATETIME(3) NULL COMMENT 'the first no after last_yes_at',
	last_no_at DATETIME(3) NULL,
	-- NULL: the problem has not lasted for alerts.after yet.
	opened_at DATETIME(3) NULL,
	closed_at DATETIME(3) NULL,
	command_told TINYINT NULL COMMENT 'NULL: no alerts.command, 0: told nothing, 1: the opening, 2: the closing',
	command_after DATETIME(3) NULL COMMENT 'end of the lease, or time of the next attempt',
	url_told TINYINT NULL COMMENT 'the same for alerts.url',
	url_after DATETIME(3) NULL,
	-- A unique key on closed_at would allow two open tickets, because NULL never equals NULL.
	is_open TINYINT GENERATED ALWAYS AS (IF(closed_at IS NULL, 1, NULL)) STORED,
	-- The database and its server when the ticket was made. It is part of the alerts' key in PagerDuty and
	-- Alertmanager. NULL or empty: the key has no such part.
	place VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (id),
	UNIQUE KEY open_once (name, subject, is_open),
	KEY closed (closed_at),
	KEY command_due (command_told),
	KEY url_due (url_told)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The periods in which an instance of `relmq serve` was running and looking for problems. In a gap between these
-- periods, a problem may have gone unnoticed.
-- Written by: `relmq serve`.
-- Size: About one row for each start of `relmq serve`.
-- Deleted: `relmq serve` deletes a row when its period has been over for `alerts.retention`.
CREATE TABLE IF NOT EXISTS relmq_watch (
	id VARCHAR(36) NOT NULL,
	started_at DATETIME(3) NOT NULL,
	last_at DATETIME(3) NOT NULL COMMENT 'the newest inspection',
	overdue_at DATETIME(3) NOT NULL COMMENT 'without an inspection by then, the span has ended',
	-- JSON: the instance's host, process id and version.
	report TEXT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The numbers behind the charts of the web page. A row with an empty `queue` has the numbers of the outbox. NULL means
-- that a number is not known.
-- Written by: `relmq serve`.
-- Size: One row a minute for each queue, and one for the outbox.
-- Deleted: `relmq serve` deletes the rows after `serve.retention` (2 days by default).
CREATE TABLE IF NOT EXISTS relmq_minute (
	minute BIGINT NOT NULL COMMENT 'minutes since 1970, by the clock of the database',
	queue VARBINARY(255) NOT NULL,
	taken_ms BIGINT NOT NULL COMMENT 'milliseconds since 1970',
	ready BIGINT NULL,
	parked BIGINT NULL,
	-- `done` and `retried` are running totals, so that any instance can write the next row.
	done BIGINT NULL,
	retried BIGINT NULL,
	latency_ms BIGINT NULL,
	PRIMARY KEY (minute, queue)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- --- The schema --------------------------------------------------------------------------------------------------

-- The additions that have been applied to this database. An addition is a backward-compatible migration of relmq's
-- tables: older releases of relmq can still run after it.
-- Written by: `relmq setup` and `relmq migrate`, when an addition is complete.
-- Size: One row for each addition.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS relmq_schema_addition (
	version INT UNSIGNED NOT NULL,
	applied_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	PRIMARY KEY (version)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;

-- The versions of relmq's schema that have been applied to this database. A program refuses to run on a version that is
-- too new for it.
-- Written by: `relmq setup` and `relmq migrate`, when a version is complete.
-- Size: One row for each version.
-- Deleted: Never.
CREATE TABLE IF NOT EXISTS relmq_schema (
	version INT UNSIGNED NOT NULL,
	applied_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
	-- The release that has made the database from nothing. NULL in all rows: it was one before 0.8.0.
	created_by VARBINARY(32) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */,
	PRIMARY KEY (version)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;
