-- One row for each table that is adopted by reading. `relmq adopt` writes the columns down to known_tables, and relays
-- write the rest. The columns from row_id to unknown_status are SQL, in which NEW is the row.
CREATE TABLE IF NOT EXISTS relmq_adoption (
	id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT COMMENT 'new for each mapping',
	in_database VARCHAR(64) NOT NULL COMMENT 'empty for the database of this row',
	name VARCHAR(64) NOT NULL,
	home VARCHAR(64) NOT NULL COMMENT 'the database in which this row was written',
	command TEXT NOT NULL,
	row_id TEXT NOT NULL,
	row_index TEXT NOT NULL,
	row_key TEXT NOT NULL,
	row_order TEXT NOT NULL,
	unsent TEXT NOT NULL,
	payload TEXT NOT NULL,
	message TEXT NOT NULL,
	mark TEXT NULL COMMENT 'NULL if sent rows are deleted',
	unknown_status TEXT NULL COMMENT 'the status is neither sent nor unsent; NULL without a status',
	known_tables MEDIUMTEXT NOT NULL COMMENT 'JSON: the CRC32 of the name of each table beside it',
	expected_at DATETIME(6) NOT NULL COMMENT 'UTC: when a relay should write here again',
	last_error TEXT NULL,
	oldest_row VARCHAR(255) NULL COMMENT 'the first row that could not be moved',
	oldest_since DATETIME(6) NULL COMMENT 'UTC',
	left_in VARCHAR(64) NULL COMMENT 'a table that was swapped away with unsent rows',
	unknown_rows BIGINT UNSIGNED NOT NULL DEFAULT 0 COMMENT 'for which unknown_status is true',
	PRIMARY KEY (id),
	UNIQUE KEY name (in_database, name)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARACTER SET=utf8mb4 COLLATE=utf8mb4_bin;
