-- The order service's own table.
CREATE TABLE orders (
	id      BIGINT PRIMARY KEY,
	country CHAR(2) NOT NULL,
	state   ENUM ('placed', 'paid', 'cancelled', 'refunded') NOT NULL DEFAULT 'placed',
	coupon  VARCHAR(20)
);
