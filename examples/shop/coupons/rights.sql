-- All that the coupon service may do. Run this after `relmq setup`, which creates the last two tables.
GRANT SELECT ON campaigns TO coupons_app;
GRANT SELECT, INSERT, UPDATE ON coupons TO coupons_app;
GRANT INSERT ON message_outbox TO coupons_app;                -- to send messages
GRANT INSERT ON message_inbox TO coupons_app;                 -- to claim the messages that it handles
