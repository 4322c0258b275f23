-- What tells a ticket's alerts from those of another database with the same name.
ALTER TABLE relmq_problem ADD COLUMN place VARBINARY(255) NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
