/* publisher/standby.h - whether this relay's virtual host is the outbox's. If not, the relay ends, stands by, or moves
 * the outbox, by the rules of common/records/README.md. */
#ifndef RELMQ_PUBLISHER_STANDBY_H
#define RELMQ_PUBLISHER_STANDBY_H

#include "records/vhost.h"

/** Zero at first. */
typedef struct relmq__standby {
	char outbox[RELMQ__VHOST_SIZE]; /* not "": the relay stands by, because the outbox has this virtual host */
	bool has_decided, may_send;
	bool awaits_broker; /* the relay records its virtual host as soon as it has reached it */
	bool awaits_older;  /* it leaves all shards to older relays, whose virtual host is not known */
	bool has_record;    /* outbox_lease has the columns */
	int64_t until_ms;   /* until then a relay of the outbox's virtual host may only be restarting */
	int64_t looked_ms;  /* when this relay last looked for one */
} relmq__standby;

/** Call before each renewal of the leases, with a fresh comparison. RELMQ_ECONFIG: the relay must end. */
RELMQ_CHECK relmq_code relmq__standby_decide(
    relmq__standby *b, relmq__db *db, const relmq__settings *s, relmq__vhost *v, bool has_broker, relmq_error *err);

#endif
