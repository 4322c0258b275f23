-- From this version on, message_outbox may lack the index `due`, without which a relay of the first release cannot
-- scan. `ready` then answers all that a scan asks, so it gets the time. Older programs can use the longer index, and
-- run until the version is recorded. outbox/indexes.h drops and restores the other indexes.
ALTER TABLE message_outbox DROP KEY ready, ADD KEY ready (status, shard, id, key_hash, next_retry_at);
