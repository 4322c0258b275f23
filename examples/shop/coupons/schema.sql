-- The coupon service's own tables. `coupons` has no unique key on order_id, so that a second coupon would show.
CREATE TABLE campaigns (country CHAR(2) PRIMARY KEY, percent INT NOT NULL);
CREATE TABLE coupons (
	code     VARCHAR(20) PRIMARY KEY,
	order_id BIGINT NOT NULL,
	percent  INT NOT NULL,
	is_valid BOOL NOT NULL DEFAULT TRUE,
	KEY (order_id)
);
INSERT INTO campaigns VALUES ('DE', 10);
