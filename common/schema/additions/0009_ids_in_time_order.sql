-- Default message ids become UUIDs of version 7, which rise with time, so an inbox grows at one end. UUID() begins with
-- the low bits of the clock, and spreads the ids of any seven minutes over the whole inbox.
-- Skip this statement if you have given msg_id a default of your own, as `relmq migrate` does.
--
-- 12 digits: milliseconds since 1970 at the start of the statement. NOW() would repeat an hour when summer time ends.
-- 3 digits after the 7: they rise ten times a second, and keep the rows of a long INSERT ... SELECT nearly in order.
-- 15 digits after the 8: a hash of UUID(), which differs for each row and server. MariaDB 10.6 has no RANDOM_BYTES().
-- UUID() also makes a server with binlog_format = MIXED log the rows, so a replica gets the same ids.
-- CONVERT keeps the character set of the connection out of the id.
ALTER TABLE message_outbox ALTER COLUMN msg_id SET DEFAULT (LOWER(CONVERT(CONCAT(
	INSERT(LPAD(HEX(TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000), 12, '0'), 9, 0, '-'),
	'-7', LEFT(UUID(), 3),
	'-8', INSERT(LEFT(SHA2(UUID(), 256), 15), 4, 0, '-')) USING ascii))), ALGORITHM=INSTANT;
