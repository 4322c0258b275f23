-- The queue's key compare.
ALTER TABLE message_step ADD COLUMN compare_hash BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
