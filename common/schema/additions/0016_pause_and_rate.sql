-- A pause by hand. The queue is paused while paused_at is set and resumed_at is not. Both are UTC.
ALTER TABLE relmq_layout ADD COLUMN paused_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE relmq_layout ADD COLUMN resumed_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE relmq_layout ADD COLUMN paused_by VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE relmq_layout ADD COLUMN paused_why VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- With the key `rate`: when any process may begin the next call, in microseconds since 1970.
ALTER TABLE relmq_layout ADD COLUMN next_call_us BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
