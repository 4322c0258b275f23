/* binlog.c - events of a binary log, one after another as in the log's file. Whatever came before, an insert into the
 * table rings, and one into another table does not. */
#include "db/binlog_event.h"
#include "fuzz/fuzz.h"

enum { TYPE_AT = 4, SIZE_AT = 9, HEADER = 19, TABLE_MAP = 19, WRITE_ROWS = 30 };

/* From a copy of the exact size, so that the sanitizers see a read past the end. */
static unsigned read_copy(relmq__binlog_table *t, const uint8_t *event, size_t len)
{
	uint8_t *copy = malloc(len > 0 ? len : 1);
	FUZZ_CHECK(copy != NULL, "no memory");
	memcpy(copy, event, len);
	unsigned news = relmq__binlog_event(t, copy, len);
	free(copy);
	return news;
}

static unsigned insert_into(relmq__binlog_table *t, const char names[23], uint8_t id)
{
	uint8_t event[HEADER + 8 + 22] = { [TYPE_AT] = TABLE_MAP, [HEADER] = id };
	memcpy(event + HEADER + 8, names, 22);
	unsigned news = read_copy(t, event, sizeof(event));
	event[TYPE_AT] = WRITE_ROWS;
	return news | read_copy(t, event, sizeof(event));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__binlog_table t = { .database = "shop", .table = "message_outbox" };
	const uint8_t id = size > 0 ? data[size - 1] : 0;
	for (size_t len; size > 0; data += len, size -= len) {
		len = size > SIZE_AT + 1 ? data[SIZE_AT] + data[SIZE_AT + 1] * 256U : 0;
		len = len > 0 && len < size ? len : size;
		unsigned news = read_copy(&t, data, len);
		FUZZ_CHECK(len >= HEADER || news == RELMQ__EVENT_MAYBE, "an event without a header gave %u", news);
	}
	unsigned news = insert_into(&t, "\4shop\0\16message_outbox\0", id);
	FUZZ_CHECK(news == (RELMQ__EVENT_INSERT | RELMQ__EVENT_DATABASE), "the table gave %u", news);
	news = insert_into(&t, "\4shop\0\16message_parked\0", id);
	FUZZ_CHECK(news == RELMQ__EVENT_DATABASE, "another table under the same id gave %u", news);
	news = insert_into(&t, "\4SHOP\0\16MESSAGE_OUTBOX\0", id);
	FUZZ_CHECK((news & RELMQ__EVENT_INSERT) != 0, "capitals gave %u", news);
	news = insert_into(&t, "\4shoe\0\16message_outbox\0", id);
	FUZZ_CHECK(news == 0, "another database gave %u", news);
	return 0;
}
