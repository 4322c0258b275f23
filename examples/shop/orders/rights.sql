-- All that the order service may do. Run this after `relmq setup`, which creates the last two tables.
GRANT SELECT, INSERT, UPDATE ON orders TO orders_app;
GRANT INSERT ON message_outbox TO orders_app;                -- to send messages
GRANT INSERT ON message_inbox TO orders_app;                 -- to claim the messages that it handles
