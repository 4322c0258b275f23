/* settings/copy.c - a deep copy that follows the table of configuration keys. */
#include "common/settings/settings.h"

#include <stdlib.h>
#include <string.h>

#include "settings/keys.h"

static bool copy_value(const relmq__config_key *key, char *to, const char *from);

static bool copy_text(char **to, char *const *from)
{
	*to = *from != NULL ? strdup(*from) : NULL;
	return *from == NULL || *to != NULL;
}

static bool copy_list(const relmq__config_key *key, char *to, const char *from)
{
	size_t count;
	const char *items;
	memcpy(&count, from + key->count_offset, sizeof(count));
	memcpy(&items, from + key->offset, sizeof(items));

	if (count == 0)
		return true;

	char *copies = calloc(count, key->size);
	if (copies == NULL)
		return false;
	memcpy(to + key->count_offset, &count, sizeof(count));
	*(char **) (void *) (to + key->offset) = copies;

	for (size_t i = 0; i < count; i++)
		if (!copy_value(key->sub, copies + i * key->size, items + i * key->size))
			return false;
	return true;
}

/* `to` and `from` are the structs that have the key. */
static bool copy_value(const relmq__config_key *key, char *to, const char *from)
{
	void *copy = to + key->offset;
	const void *value = from + key->offset;
	if (key->unset_offset != 0)
		memcpy(to + key->unset_offset, from + key->unset_offset, sizeof(bool));

	switch (key->type) {
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH:
	case RELMQ__CONFIG_SECRET:
	case RELMQ__CONFIG_DURATION_TEXT:
		return copy_text(copy, value);
	case RELMQ__CONFIG_LIST:
		return copy_list(key, to, from);
	case RELMQ__CONFIG_BOOL:
		memcpy(copy, value, sizeof(bool));
		break;
	case RELMQ__CONFIG_INT:
	case RELMQ__CONFIG_DECIMAL:
	case RELMQ__CONFIG_DURATION:
		memcpy(copy, value, sizeof(int64_t));
		break;
	case RELMQ__CONFIG_CHOICE:
		memcpy(copy, value, sizeof(int));
		break;
	case RELMQ__CONFIG_OBJECT:
		for (const relmq__config_key *member = key->sub; member->key != NULL; member++)
			if (!copy_value(member, copy, value))
				return false;
		break;
	}
	return true;
}

bool relmq__settings_copy_servers(relmq__settings *to, const relmq__settings *from)
{
	to->mysql.credential = from->mysql.credential; /* static strings, which no key describes */
	to->rabbitmq.credential = from->rabbitmq.credential;

	for (const relmq__config_key *key = relmq__settings_keys; key->key != NULL; key++) {
		bool wanted = strcmp(key->key, "mysql") == 0 || strcmp(key->key, "rabbitmq") == 0;
		if (wanted && !copy_value(key, (char *) to, (const char *) from))
			return false;
	}
	return true;
}
