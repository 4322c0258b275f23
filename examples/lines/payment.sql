CREATE TABLE accounts (
  customer VARCHAR(100) PRIMARY KEY,
  euros    INT NOT NULL,
  orders   INT NOT NULL DEFAULT 0
);
CREATE TABLE mails (id SERIAL PRIMARY KEY, subject VARCHAR(100) NOT NULL);
INSERT INTO accounts (customer, euros) VALUES ('anna', 100);
