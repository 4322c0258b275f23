-- For how long the audit of a queue has been unable to go on.
ALTER TABLE relmq_audit ADD COLUMN stalled_at DATETIME(6) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
