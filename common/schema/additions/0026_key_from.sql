-- The queue's key_from, for relays that make its lists without a broker and lack its consumers' file. NULL: none.
ALTER TABLE relmq_layout ADD COLUMN key_from VARBINARY(1024) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
