-- What the consumers of a queue must agree on, beside its partitions. Each queue that was set up or consumed has a row
-- in relmq_layout. NULL: no consumer has written the value.
-- The virtual host and the name in message_inbox.
ALTER TABLE relmq_layout ADD COLUMN vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE relmq_layout ADD COLUMN inbox VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- The delays of all retry tiers that the queue has had, with commas between them.
ALTER TABLE relmq_layout ADD COLUMN tiers VARBINARY(1000) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE relmq_layout ADD COLUMN prefetch INT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- 1: on_retry is "hold_key".
ALTER TABLE relmq_layout ADD COLUMN holds_keys TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- UTC: the first failure of the handler's service since it last accepted a message.
ALTER TABLE relmq_layout ADD COLUMN failing_since DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- Bit N: partition N refuses messages that the broker has delivered many times.
ALTER TABLE relmq_layout ADD COLUMN refusing BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;

-- The named lock of the key scheduler that has leased a row. When that lock is free, the lease has ended.
ALTER TABLE message_deferred ADD COLUMN lease_lock VARBINARY(64) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
