-- These comments make deletes cheaper; tables.sql explains them. No row is copied.
-- Skip a statement if you have given its table a comment of your own.
ALTER TABLE message_outbox COMMENT='MERGE_THRESHOLD=10', ALGORITHM=INPLACE, LOCK=NONE;
ALTER TABLE message_inbox COMMENT='MERGE_THRESHOLD=1', ALGORITHM=INPLACE, LOCK=NONE;
