-- Dead letters. A message that is sent anew after its drop may join the row of an older copy.
ALTER TABLE message_deferred ADD COLUMN copy_created_us BIGINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- With the queue's key on_park, a parked message and its placeholder name each other.
ALTER TABLE message_deferred ADD COLUMN parked_id BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
-- This column comes last, so a program that finds it can rely on the others.
ALTER TABLE message_parked ADD COLUMN placeholder BIGINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
