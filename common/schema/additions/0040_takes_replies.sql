-- Which replies a request may direct to the queue. NULL: no file of 0.8.0 or later consumes it.
ALTER TABLE relmq_layout ADD COLUMN takes_replies TINYINT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
