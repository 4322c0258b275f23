-- The queue's key once_per, and finding a business key's finished messages.
ALTER TABLE message_step ADD COLUMN msg_id VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_step ADD COLUMN payload_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_step ADD COLUMN idempotency_key VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_step ADD COLUMN once_per_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_step ADD COLUMN business_key_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_inbox ADD COLUMN duplicate_of VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_inbox ADD COLUMN idempotency_key VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_inbox ADD COLUMN step_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_inbox ADD COLUMN once_per_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_inbox ADD COLUMN untouched_epoch BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- This column comes last, so a program that finds it can rely on the others.
ALTER TABLE message_inbox ADD COLUMN business_key_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
