-- Stops a transaction of the shop right after its INSERT into the outbox, while the test holds a named lock.
-- KILL QUERY makes that INSERT fail, and leaves the transaction open. The definer is the test's account, which would
-- otherwise not see the waiting session.
DELIMITER //
CREATE DEFINER = '{}'@'{}' TRIGGER gate AFTER INSERT ON message_outbox FOR EACH ROW
BEGIN
	DECLARE name VARCHAR(64) DEFAULT HEX(CRC32(CONCAT(DATABASE(), NEW.routing_key, NEW.business_key)));
	DECLARE found INT;
	IF IS_USED_LOCK(name) IS NOT NULL THEN
		-- Never ends if the shop has locked the product in another transaction than the message's.
		SELECT COUNT(*) INTO found FROM products WHERE item = CONVERT(NEW.business_key USING utf8mb4) FOR UPDATE;
		IF NOT COALESCE(GET_LOCK(name, 300), 0) THEN
			SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'the test makes this INSERT fail';
		END IF;
		DO RELEASE_LOCK(name);
	END IF;
END//

-- The item "error N" fails with the server's error N, such as that of a read-only server.
CREATE TRIGGER server_error BEFORE INSERT ON price_history FOR EACH ROW
BEGIN
	DECLARE number INT;
	DECLARE words VARCHAR(64) DEFAULT CONCAT('the test makes this error in session ', CONNECTION_ID());
	IF NEW.item LIKE 'error %' THEN
		SET number = SUBSTRING(NEW.item, 7);
		SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = number, MESSAGE_TEXT = words;
	END IF;
END//
