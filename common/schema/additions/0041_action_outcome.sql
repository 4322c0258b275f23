-- What became of a message that an action has sent again. NULL: not known.
ALTER TABLE message_action ADD COLUMN outcome TINYINT UNSIGNED NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
