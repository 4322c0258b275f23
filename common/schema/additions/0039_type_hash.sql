-- A message with a known id and payload, but another type, is a conflict.
ALTER TABLE message_inbox ADD COLUMN type_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_deferred ADD COLUMN type_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
ALTER TABLE message_failure ADD COLUMN copy_type_hash INT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
