-- schema.sql - the tables of one scene's application. A message is identified by its number, which rises with time.

-- Every message that was committed.
CREATE TABLE written (
  n INT PRIMARY KEY,
  queue VARCHAR(20) NOT NULL,
  business_key VARCHAR(40) NOT NULL,
  says VARCHAR(10) NOT NULL
);

-- Every kind of handler writes here. No constraint prevents a duplicate.
CREATE TABLE effects (
  id INT AUTO_INCREMENT PRIMARY KEY,
  n INT NOT NULL,
  says VARCHAR(10) NOT NULL,
  attempt INT NOT NULL,
  ms INT NOT NULL,
  KEY (n)
);

-- What the participants of sagas have done (1) and undone (-1).
CREATE TABLE steps (id INT AUTO_INCREMENT PRIMARY KEY, n INT NOT NULL, step VARCHAR(10) NOT NULL, sign INT NOT NULL);

-- One row for each message of a queue that has no other effect. Without it, such a queue would seem to stand still.
CREATE TABLE counted (id INT AUTO_INCREMENT PRIMARY KEY, queue VARCHAR(20) NOT NULL);

CREATE TABLE mended (id INT PRIMARY KEY);

-- An effect takes `ms`. A message that says 'late' fails twice, and one that says 'fails' until `mended` has a row.
DELIMITER //
CREATE TRIGGER effects_fail BEFORE INSERT ON effects FOR EACH ROW
  IF (NEW.says = 'late' AND NEW.attempt < 3) OR (NEW.says = 'fails' AND NOT EXISTS (SELECT * FROM mended)) THEN
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not this time';
  ELSEIF NEW.ms > 0 THEN
    DO SLEEP(NEW.ms / 1000);
  END IF //

CREATE PROCEDURE take_effect (number INT, word VARCHAR(10), try INT, takes INT)
  INSERT INTO effects (n, says, attempt, ms) VALUES (number, word, try, takes) //

-- The whole transaction of an external handler.
CREATE PROCEDURE claim_and_commit (inbox BLOB, id BLOB, number INT, word VARCHAR(10), try INT) BEGIN
  INSERT INTO message_inbox (consumer, msg_id) VALUES (inbox, id) ON DUPLICATE KEY UPDATE attempts = attempts + 1;
  IF ROW_COUNT() = 1 THEN
    CALL take_effect(number, word, try, 0);
  END IF;
  COMMIT;
END //

CREATE PROCEDURE with_own_transaction (number INT, word VARCHAR(10), try INT, takes INT) BEGIN
  START TRANSACTION;
  CALL take_effect(number, word, try, takes);
  COMMIT;
END //

CREATE PROCEDURE changes_session (number INT, word VARCHAR(10), try INT, takes INT) BEGIN
  SET autocommit = 0, time_zone = '+08:00', timestamp = 1000, sql_select_limit = 0;
  CALL take_effect(number, word, try, takes);
END //

CREATE PROCEDURE hangs_to_fail (number INT, word VARCHAR(10), try INT, takes INT) SQL SECURITY INVOKER BEGIN
  WHILE word = 'fails' DO
    DO SLEEP(0.5);
  END WHILE;
  CALL take_effect(number, word, try, takes);
END //

CREATE PROCEDURE begins_anew (number INT, word VARCHAR(10), try INT, takes INT) BEGIN
  IF number MOD 10 = 2 THEN
    COMMIT;
    START TRANSACTION;
  ELSEIF number MOD 10 = 6 AND try = 1 THEN
    ROLLBACK;
    START TRANSACTION;
  END IF;
  CALL take_effect(number, word, try, takes);
END //
DELIMITER ;
