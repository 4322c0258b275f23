/* publisher/scan/followers.c - keeps the rows in linked lists, in buckets by key. */
#include "publisher/scan/followers.h"

enum {
	OF_ONE_KEY = 16,        /* followers of one key; more would take the room of other keys */
	EXTRA_PLACES_MAX = 1484 /* with OF_ONE_KEY, three full pipelines, which last until the next scan */
};

static relmq__followers_bucket *bucket_of(relmq__followers *f, uint32_t key_hash)
{
	/* The low bits of a key hash name its shard, so alone they would leave a relay's buckets unevenly used. */
	return &f->buckets[(key_hash ^ key_hash >> 16) % RELMQ__FOLLOWERS_BUCKETS];
}

bool relmq__followers_expect(relmq__followers *f, uint32_t key_hash)
{
	relmq__followers_bucket *b = bucket_of(f, key_hash);
	if (f->expected >= f->max || b->expected >= OF_ONE_KEY + b->extra_places)
		return false;
	f->expected++;
	f->of_shard[key_hash % RELMQ__SHARDS]++;
	b->expected++;
	return true;
}

/* The key's extra places are halved: followers behind a large payload are read in vain, so a key that loses followers
 * must not read far ahead. */
void relmq__followers_give_up(relmq__followers *f, uint32_t key_hash)
{
	f->expected--;
	f->of_shard[key_hash % RELMQ__SHARDS]--;
	bucket_of(f, key_hash)->expected--;
	bucket_of(f, key_hash)->extra_places /= 2;
}

/* The row nearly always belongs at the end, but a lower id may be committed late or retried by an operator. */
void relmq__followers_add(relmq__followers *f, relmq__row *row)
{
	relmq__followers_bucket *b = bucket_of(f, row->key_hash);
	relmq__row **at = &b->first;

	if (b->last != NULL && b->last->id < row->id)
		at = &b->last->next;
	while (*at != NULL && (*at)->id < row->id)
		at = &(*at)->next;

	row->next = *at;
	*at = row;
	if (row->next == NULL)
		b->last = row;
	f->bytes += row->item.body.len;
}

relmq__row *relmq__followers_take(relmq__followers *f, uint32_t key_hash, uint64_t from_id)
{
	relmq__followers_bucket *b = bucket_of(f, key_hash);
	relmq__row *before = NULL;
	relmq__row *row = b->first;

	for (; row != NULL && (row->key_hash != key_hash || row->id < from_id); row = row->next)
		before = row;
	if (row == NULL)
		return NULL;

	*(before != NULL ? &before->next : &b->first) = row->next;
	if (b->last == row)
		b->last = before;

	row->next = NULL;
	f->bytes -= row->item.body.len;
	relmq__followers_give_up(f, key_hash);
	return row;
}

relmq__row *relmq__followers_first(relmq__followers *f, uint32_t key_hash)
{
	relmq__row *row = bucket_of(f, key_hash)->first;
	while (row != NULL && row->key_hash != key_hash)
		row = row->next;
	return row;
}

void relmq__followers_send(relmq__followers *f, const relmq__row *first, bool pipelined)
{
	relmq__followers_bucket *b = bucket_of(f, first->key_hash);
	size_t extra_places = b->extra_places + (pipelined && b->extra_places < EXTRA_PLACES_MAX);
	(void) relmq__followers_take(f, first->key_hash, 0);
	b->extra_places = extra_places;
}
