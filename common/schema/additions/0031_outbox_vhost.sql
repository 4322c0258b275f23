-- The outbox's virtual host, the one that it has left, and whether only `relmq setup --move-outbox` moves it.
ALTER TABLE outbox_lease ADD COLUMN vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE outbox_lease ADD COLUMN former_vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE outbox_lease ADD COLUMN vhost_pinned TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- When the outbox left former_vhost, and the shard's epoch at that time.
ALTER TABLE outbox_lease ADD COLUMN moved_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE outbox_lease ADD COLUMN moved_epoch BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
