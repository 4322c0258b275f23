-- The tables that the examples of docs/guides/AMQP_CLIENTS.md and examples/languages/clients/README.md use.
ALTER DATABASE CHARACTER SET utf8mb4;
CREATE TABLE shipments (item VARCHAR(100), quantity INT);
CREATE TABLE notes (body TEXT);
CREATE TABLE receipts (request VARCHAR(255), packed INT);
