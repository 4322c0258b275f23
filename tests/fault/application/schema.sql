-- schema.sql - the tables from which the fault run learns what must have happened.
--
-- A message is identified by its stream (its business key) and its number in the stream. Streams up to 499 go to queue
-- `orders`, whose effects are rows of `effects`. Streams up to 999 go to queue `documents`, whose handler has its own
-- store. The others go to queue `calls`, whose service writes a log.

-- A writer locks the stream's row until COMMIT, so numbers are given in commit order.
CREATE TABLE streams (stream INT PRIMARY KEY, next_seq BIGINT NOT NULL DEFAULT 1);
INSERT INTO streams (stream)
    WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 999) SELECT i FROM n;
INSERT INTO streams (stream) SELECT stream + 1000 FROM streams;

-- Every message that was committed, with what its handler shall say about it (see `says`).
CREATE TABLE written (
  stream INT NOT NULL,
  seq BIGINT NOT NULL,
  says VARCHAR(10) NOT NULL,
  writer VARCHAR(20) NOT NULL,
  PRIMARY KEY (stream, seq),
  KEY (says)
);

-- No constraint prevents a duplicate effect.
CREATE TABLE effects (
  n BIGINT AUTO_INCREMENT PRIMARY KEY,
  stream INT NOT NULL,
  seq BIGINT NOT NULL,
  says VARCHAR(10) NOT NULL,
  attempt INT NOT NULL
);

-- Every message that was committed to repeat a row of `written`, under a new id.
CREATE TABLE repeats (
  msg_id VARBINARY(255) PRIMARY KEY,
  queue VARBINARY(20) NOT NULL,
  stream INT NOT NULL,
  seq BIGINT NOT NULL,
  has_other_key BOOL NOT NULL
);

-- The effects of the service, if it claims. No constraint prevents a duplicate here either.
CREATE TABLE claimed (n BIGINT AUTO_INCREMENT PRIMARY KEY, stream INT NOT NULL, seq BIGINT NOT NULL, KEY (stream, seq));

-- When this table has a row, the messages that always failed succeed.
CREATE TABLE mended (at TIMESTAMP);

-- Single messages of queue `orders` that no longer fail.
CREATE TABLE mended_orders (stream INT NOT NULL, seq BIGINT NOT NULL, PRIMARY KEY (stream, seq));

-- says: ''       done
--       'late'   fails twice, then it is done
--       'parks'  fails until `mended` has a row, or `mended_orders` has the message
DELIMITER //
CREATE TRIGGER effects_fail BEFORE INSERT ON effects FOR EACH ROW
  IF (NEW.says = 'late' AND NEW.attempt < 3) OR (NEW.says = 'parks' AND NOT EXISTS (SELECT * FROM mended)
      AND NOT EXISTS (SELECT * FROM mended_orders WHERE stream = NEW.stream AND seq = NEW.seq)) THEN
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not this time';
  END IF //
DELIMITER ;
