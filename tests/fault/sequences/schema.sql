-- schema.sql - the tables of one service's application.

-- No constraint prevents a duplicate.
CREATE TABLE effects (id INT AUTO_INCREMENT PRIMARY KEY, queue VARCHAR(20) NOT NULL, message VARCHAR(40) NOT NULL);

-- The handler of such a queue fails, but for the markers by which the driver sees that the queue is worked off.
CREATE TABLE broken (queue VARCHAR(20) PRIMARY KEY, how VARCHAR(10) NOT NULL);

CREATE TRIGGER effects_fail BEFORE INSERT ON effects FOR EACH ROW
  IF NEW.message NOT LIKE 'marker-%' AND EXISTS (SELECT * FROM broken WHERE queue = NEW.queue AND how = 'retry') THEN
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not now';
  END IF;
