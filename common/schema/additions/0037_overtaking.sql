-- Whether a later message of its key has overtaken a parked one.
ALTER TABLE message_failure ADD COLUMN parked_at TIMESTAMP(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_failure ADD COLUMN order_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_failure ADD COLUMN followed_by VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_failure ADD KEY watched (consumer, order_hash, followed_by, parked_at);
-- This column comes last, so a program that finds it can rely on the others, and on the key.
ALTER TABLE message_failure ADD COLUMN overtaken_by VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
