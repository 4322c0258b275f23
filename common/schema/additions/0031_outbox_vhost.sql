-- The outbox's virtual host, the one that it has left, and whether only `relmq setup --move-outbox` moves it.
ALTER TABLE outbox_lease ADD COLUMN vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE outbox_lease ADD COLUMN former_vhost VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE outbox_lease ADD COLUMN vhost_pinned TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
