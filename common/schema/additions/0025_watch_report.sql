-- JSON: the host, process id and version of the instance of `relmq serve`. NULL: not known.
ALTER TABLE relmq_watch ADD COLUMN report TEXT NULL /*!80023 INVISIBLE */ /*M! INVISIBLE */;
