-- The tables of order_steps.c. No key keeps a step from being done twice: relmq does.
CREATE TABLE orders (
	number BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY,
	id VARBINARY(255) NOT NULL,
	customer VARBINARY(255) NOT NULL,
	article VARBINARY(255) NOT NULL
);
CREATE TABLE stock (
	article VARBINARY(255) PRIMARY KEY,
	pieces INT UNSIGNED NOT NULL
);
CREATE TABLE coupons (
	id INT UNSIGNED AUTO_INCREMENT PRIMARY KEY,
	customer VARBINARY(255) NOT NULL
);
