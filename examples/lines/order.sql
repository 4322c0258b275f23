CREATE TABLE orders (
  id      BIGINT PRIMARY KEY,
  state   ENUM('placed', 'confirmed', 'cancelled') NOT NULL DEFAULT 'placed',
  receipt BOOLEAN NOT NULL DEFAULT FALSE
);
CREATE TABLE mails (id SERIAL PRIMARY KEY, subject VARCHAR(100) NOT NULL);
