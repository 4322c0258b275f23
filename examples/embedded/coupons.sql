CREATE TABLE orders (id BIGINT AUTO_INCREMENT PRIMARY KEY);
-- order_id is not unique, so that a second coupon for an order would show.
CREATE TABLE coupons (id BIGINT AUTO_INCREMENT PRIMARY KEY, order_id BIGINT NOT NULL);
