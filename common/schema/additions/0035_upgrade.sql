-- The release that has made the database from nothing. It stays NULL in a database of a release before 0.8.0.
ALTER TABLE relmq_schema ADD COLUMN created_by VARBINARY(32) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- In such a database: when a relay, or a queue's consumer, first ran with a file that has confirmed today's defaults.
ALTER TABLE outbox_lease ADD COLUMN confirmed_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE relmq_layout ADD COLUMN confirmed_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
