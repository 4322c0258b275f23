/* publisher.pml - from a committed row of message_outbox to the queue, as in publisher/.
 *
 * There are one shard, two relays, and up to four rows of two keys. The consumer is ideal: a message has its effect
 * when the queue takes the message, unless its id has had an effect.
 *
 * README.md explains steps, hazards and the references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

#define MOST 5 /* rows 1 to 4 */
#define OF(r, i) ((r) * MOST + (i))
#define KEY(i) ((keys >> (i)) & 1)

/* --- what is given --------------------------------------------------------------------------- */

hidden byte rows;         /* count */
hidden byte relays;
hidden byte keys;         /* bit i: the key of row i */
hidden byte max_attempts;
hidden byte ahead;        /* rows of a key that are read ahead at most */
hidden short hazards;
hidden byte mutation;
byte faults;              /* how many hazards may happen in total */

#define CRASH 1           /* a relay is killed */
#define CUT 2             /* its connection to the broker breaks */
#define REFUSAL 4         /* nack, return */
#define SLEEP 8           /* the lease runs out while its owner sleeps */
#define NO_ANSWER 16      /* a settlement commits, and its answer is lost */
#define NOT_READ 32       /* a row's contents do not come: no room for them */
#define REBALANCE 64      /* a relay gives back a shard above its share */
#define LOCKED 128        /* other sessions lock some rows of a settlement */
#define REUSED 256        /* the last row is lost in a failover, and another message gets its id */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;     /* the promises to check */
#define LOST 1
#define LATE 2
#define STUCK 4
#define BLOCKED 8
hidden byte lost, late, stuck, blocked;

#define DELETE_FIRST 1    /* the row is deleted when it is sent */
#define NO_FENCE 2        /* a relay writes outcomes without the lease */
#define SUCCESSOR_FIRST 3 /* a key is free when its row is sent */
#define TWO_READS 4       /* lease and FAILED rows are read by a statement of their own */
#define CURSOR 5          /* a scan begins behind the last row found */
#define GAPS 6            /* rows read behind a missing row are kept */
#define FREE_EARLY 7      /* a key is free when a refusal arrives, not when it is written */
#define STALE_AHEAD 8     /* rows read ahead outlive a refusal or a lost connection */
#define ANY_MESSAGE 9     /* a range does not compare message ids */
#define OVER_GAPS 10      /* a range runs from the first confirmed row to the last */
#define WHOLE_RUN 11      /* a range includes the last row of its run */
#define RETURN_IGNORED 12 /* the ack that follows a return counts as a confirm */

/* --- the database ---------------------------------------------------------------------------- */

mtype = { NONE, PENDING, FAILED, ABANDONED, DELETED };
mtype status[MOST];
byte tries[MOST];
byte owner;               /* of the lease: relay + 1; 0: none */
byte epoch;
bit run_out;              /* the lease */

/* --- a relay --------------------------------------------------------------------------------- */

mtype = { AWAY, FOUND, MISSING, BEHIND, TO_WIRE, SENT, TO_DELETE, TO_FAIL };
mtype place[2 * MOST];    /* where store and wire have a row */
bit follows[2 * MOST];    /* found while an earlier row of its key was in flight */
mtype was[2 * MOST];      /* status, ... */
byte had[2 * MOST];       /* ... tries ... */
byte under[2 * MOST];     /* ... and epoch when it was read */
bit other[2 * MOST];      /* another message has the id since the row was read */
bit taken[4];             /* keys whose outcome is open: relay * 2 + key */
bit held[2];
byte our_epoch[2], bridged[2];
byte past[2];             /* CURSOR */
byte seen[2];             /* TWO_READS: 4 + a bit a key */

/* --- the broker ------------------------------------------------------------------------------ */

chan wire[2] = [4] of { byte };          /* rows sent to the broker */
chan answer[2] = [4] of { byte, bit };   /* the broker's answers: row, ack */
chan left = [2] of { byte };             /* of a connection that is gone */
byte effects;                            /* bits */
byte reversed;                           /* took effect after a later row of their key */

hidden byte n, m, k, h, f;               /* scratch of a step */

/* --- effects --------------------------------------------------------------------------------- */

/* consumer/inbox/inbox.c:relmq__inbox_claim_one absorbs duplicates */
inline arrives(i)
{
	if
	:: effects & (1 << i) -> printf("  queue: row %d again\n", i)
	:: else ->
		printf("  queue: row %d\n", i);
		m = i + 1;
		do
		:: m <= rows ->
			if
			:: KEY(m) == KEY(i) && (effects & (1 << m)) -> reversed = reversed | (1 << i)
			:: else
			fi;
			m++
		:: else -> break
		od;
		effects = effects | (1 << i)
	fi
}

/* --- the application ------------------------------------------------------------------------- */

/* common/outbox/outbox.c:relmq_outbox_add, and COMMIT. The ids of a key are in the order of its commits, since its
 * writers wait for each other; those of two keys are not. */
proctype writer(byte key)
{
	byte i = 1;
end:
	do
	:: d_step { i <= rows && KEY(i) != key -> i++ }
	:: d_step { i <= rows && KEY(i) == key ->
		status[i] = PENDING;
		printf("application: row %d (key %d) commits\n", i, key);
		i++ }
	od
}

/* --- store: what goes next ------------------------------------------------------------------- */

/* publisher/scan/scan.c:forget_followers */
inline forget_behind(r, key, from)
{
	n = from;
	do
	:: n <= rows ->
		if
		:: KEY(n) == key && place[OF(r, n)] == BEHIND -> forget(r, n)
		:: else
		fi;
		n++
	:: else -> break
	od
}

/* publisher/scan/scan.c:relmq__scan_forget */
inline forget(r, i)
{
	place[OF(r, i)] = AWAY;
	follows[OF(r, i)] = 0;
	other[OF(r, i)] = 0;
	was[OF(r, i)] = 0;
	had[OF(r, i)] = 0;
	under[OF(r, i)] = 0
}

/* publisher/scan/scan.c:relmq__scan_free_key */
inline free_key(r, key)
{
	if
	:: mutation != STALE_AHEAD -> forget_behind(r, key, 1)
	:: else
	fi;
	taken[r * 2 + key] = 0
}

/* publisher/lease.c:relmq__lease_epoch */
#define EPOCH(r, i) (bridged[r] != 0 && bridged[r] == under[OF(r, i)] -> our_epoch[r] : under[OF(r, i)])

/* publisher/scan/scan.c:relmq__scan_next_of_key, publisher/store/flight.c:conclude */
inline go_on(r, key)
{
	n = 1;
	do
	:: n <= rows && !(KEY(n) == key && place[OF(r, n)] == BEHIND) -> n++
	:: else -> break
	od;
	if
	:: n <= rows && held[r] && EPOCH(r, n) == our_epoch[r] ->
		place[OF(r, n)] = TO_WIRE;
		printf("relay %d: row %d is next of its key\n", r, n)
	:: else -> free_key(r, key)
	fi
}

/* publisher/scan/choice.c:may_go */
#define MAY_GO(r, i) (place[OF(r, i)] == AWAY && !taken[r * 2 + KEY(i)] && \
	(status[i] == FAILED -> !(f & (1 << KEY(i))) : !(h & (1 << KEY(i)))))
/* publisher/scan/choice.c:may_follow */
#define MAY_FOLLOW(r, i) (place[OF(r, i)] == AWAY && taken[r * 2 + KEY(i)] && !(h & (1 << KEY(i))))

/* publisher/scan/choice.c:take */
inline choose(r, i, behind)
{
	place[OF(r, i)] = FOUND;
	follows[OF(r, i)] = behind;
	was[OF(r, i)] = status[i];
	under[OF(r, i)] = our_epoch[r];
	taken[r * 2 + KEY(i)] = 1;
	past[r] = (mutation == CURSOR -> i : 0);
	printf("relay %d: finds row %d, %d of its key before it\n", r, i, behind)
}

/* publisher/scan/choice.c:relmq__row_choice_begin: keys of FAILED rows */
inline find_failed(keys_of_failed)
{
	keys_of_failed = 0;
	n = 1;
	do
	:: n <= rows ->
		if
		:: status[n] == FAILED -> keys_of_failed = keys_of_failed | (1 << KEY(n))
		:: else
		fi;
		n++
	:: else -> break
	od
}

/* publisher/scan/choice.c:relmq__choose. h: blocked keys; f: keys of FAILED rows that were passed; k: rows read
 * ahead. A FAILED row counts as due: a row that is not due only goes one scan later. */
inline scan(r)
{
	if
	:: mutation == TWO_READS -> h = seen[r] & 3; seen[r] = 0
	:: else -> find_failed(h)
	fi;
	f = 0;
	k = 0;
	n = past[r] + 1;
	do
	:: n <= rows ->
		if
		:: status[n] != PENDING && (status[n] != FAILED || mutation == TWO_READS && !(h & (1 << KEY(n))))
		:: else ->
			if
			:: MAY_GO(r, n) -> choose(r, n, 0)
			:: !MAY_GO(r, n) && MAY_FOLLOW(r, n) && k < ahead -> choose(r, n, 1); k++
			:: !MAY_GO(r, n) && MAY_FOLLOW(r, n) && k >= ahead -> h = h | (1 << KEY(n))
			:: else
			fi;
			if
			:: status[n] == FAILED -> f = f | (1 << KEY(n)); h = h | (1 << KEY(n))
			:: else
			fi
		fi;
		n++
	:: else -> break
	od;
	h = 0; f = 0; k = 0
}

/* publisher/scan/payload.c:accept_row, publisher/scan/scan.c:give,
 * publisher/scan/choice.c:relmq__row_choice_take_back, publisher/scan/scan.c:close_gaps. A row is not read if
 * the row has changed since the scan, or if there is no room. */
inline read_found(r, no_room)
{
	m = 1;
	do
	:: m <= rows ->
		if
		:: place[OF(r, m)] != FOUND
		:: place[OF(r, m)] == FOUND && status[m] == was[OF(r, m)] && m != no_room ->
			had[OF(r, m)] = tries[m];
			place[OF(r, m)] = (follows[OF(r, m)] -> BEHIND : TO_WIRE);
			follows[OF(r, m)] = 0
		:: place[OF(r, m)] == FOUND && (status[m] != was[OF(r, m)] || m == no_room) ->
			printf("relay %d: row %d does not come\n", r, m);
			place[OF(r, m)] = MISSING
		fi;
		m++
	:: else -> break
	od;
	m = 1;
	do
	:: m <= rows && place[OF(r, m)] == MISSING ->
		if
		:: !follows[OF(r, m)] -> taken[r * 2 + KEY(m)] = 0
		:: else
		fi;
		forget(r, m);
		if
		:: mutation != GAPS -> forget_behind(r, KEY(m), m)
		:: else
		fi;
		m++
	:: m <= rows && place[OF(r, m)] != MISSING -> m++
	:: else -> break
	od;
	m = 0
}

/* Would a scan find a row? */
#define WAITS(r, i) (i <= rows && i > past[r] && (status[i] == PENDING || status[i] == FAILED) && \
	place[OF(r, i)] == AWAY && (!taken[r * 2 + KEY(i)] || status[i] == PENDING))
#define ANY_WAITS(r) (WAITS(r, 1) || WAITS(r, 2) || WAITS(r, 3) || WAITS(r, 4))
#define ANY(r, what) (place[OF(r, 1)] == what || place[OF(r, 2)] == what || place[OF(r, 3)] == what || \
	place[OF(r, 4)] == what)
#define SCANNING(r) (ANY(r, FOUND) || seen[r] != 0)
#define FIRST(r, what) (place[OF(r, 1)] == what -> 1 : (place[OF(r, 2)] == what -> 2 : \
	(place[OF(r, 3)] == what -> 3 : 4)))
#define LAST(r, what) (place[OF(r, 4)] == what -> 4 : (place[OF(r, 3)] == what -> 3 : \
	(place[OF(r, 2)] == what -> 2 : 1)))
#define IDLE(r) (place[OF(r, 1)] == AWAY && place[OF(r, 2)] == AWAY && place[OF(r, 3)] == AWAY && \
	place[OF(r, 4)] == AWAY)

/* --- store: outcomes ------------------------------------------------------------------------- */

/* publisher/store/settle.c:add_fences, publisher/store/settle.c:name_row: whose lease it is, and under which epoch
 * the row was read */
#define FENCE(r, i) (mutation == NO_FENCE || owner == r + 1 && epoch == EPOCH(r, i))

/* publisher/store/settle.c:relmq__settle_confirmed */
inline delete_row(r, i)
{
	if
	:: FENCE(r, i) && (!other[OF(r, i)] || mutation == ANY_MESSAGE) ->
		status[i] = DELETED;
		printf("relay %d: deletes row %d\n", r, i)
	:: else -> printf("relay %d: row %d is under another lease, or another message\n", r, i)
	fi
}

/* publisher/store/settle.c:relmq__settle_add_ids. Here a run has two rows, from `first` to k. The server locks the rows
 * of the range, and the next row behind it that is not deleted. A row that is not committed yet makes it wait. */
inline lock_range(r, first)
{
	k = (mutation == OVER_GAPS -> LAST(r, TO_DELETE) : first);
	do
	:: k < rows && place[OF(r, k + 1)] == TO_DELETE -> k++
	:: else -> break
	od;
	h = (mutation == WHOLE_RUN -> k : k - 1);
	n = first;
	do
	:: k > first && n <= rows ->
		blocked = status[n] == NONE;
		assert(!blocked || !(promises & BLOCKED));
		n = (n > h && status[n] != DELETED -> MOST : n + 1)
	:: else -> break
	od;
	n = 0; h = 0
}

/* publisher/store/settle.c:relmq__settle_refused, publisher/store/settle.c:relmq__settle_abandons */
inline fail_row(r, i)
{
	if
	:: FENCE(r, i) && status[i] == was[OF(r, i)] && tries[i] == had[OF(r, i)] ->
		tries[i]++;
		if
		:: tries[i] >= max_attempts -> status[i] = ABANDONED; printf("relay %d: row %d is ABANDONED\n", r, i)
		:: else -> status[i] = FAILED; printf("relay %d: row %d is FAILED\n", r, i)
		fi
	:: else -> printf("relay %d: row %d is under another lease, or has changed\n", r, i)
	fi
}

/* --- wire ------------------------------------------------------------------------------------ */

/* common/mq/sender.c:relmq__sender_lost. The broker may still take the first part of the bytes in its socket. */
inline hang_up(r)
{
	if
	:: len(wire[r]) > 0 && len(left) < 2 -> wire[r]?n; left!n
	:: !(len(wire[r]) > 0 && len(left) < 2)
	fi;
	do
	:: len(wire[r]) > 0 -> wire[r]?n
	:: len(wire[r]) == 0 -> break
	od;
	do
	:: len(answer[r]) > 0 -> answer[r]?n,m
	:: len(answer[r]) == 0 -> break
	od;
	n = 0;
	m = 0
}

/* The store and wire threads. An outcome that waits while the store thread scans equals an outcome that comes later. So
 * one step covers what both threads do with an outcome. */
proctype relay(byte r)
{
	byte i;
	bit ack;
end:
	do
	/* publisher/lease.c:claim. If the epoch follows the relay's last epoch, no other relay had the lease in
	 * between (publisher/lease.c:note_held). */
	:: d_step { run_out && !SCANNING(r) ->
		epoch++;
		owner = r + 1;
		run_out = 0;
		held[r] = 1;
		bridged[r] = (our_epoch[r] != 0 && epoch == our_epoch[r] + 1 -> our_epoch[r] : 0);
		our_epoch[r] = epoch;
		printf("relay %d: has the lease, epoch %d\n", r, epoch) }
	/* publisher/lease.c:read_held */
	:: d_step { held[r] && owner != r + 1 && !SCANNING(r) ->
		held[r] = 0;
		printf("relay %d: sees that the lease is gone\n", r) }
	/* publisher/lease.c:drain: no row of the shard is in flight */
	:: d_step { MAY(REBALANCE) && owner == r + 1 && epoch == our_epoch[r] && IDLE(r) && ANY_WAITS(r) ->
		faults--;
		run_out = 1;
		owner = 0;
		printf("relay %d: gives the lease back\n", r) }

	/* publisher/scan/query.c:relmq__query. The lease is read by the same statement
	 * (publisher/scan/query.c:keep_owned). */
	:: d_step { owner == r + 1 && !run_out && epoch == our_epoch[r] && !SCANNING(r) && ANY_WAITS(r) ->
		if
		:: mutation == TWO_READS -> find_failed(h); seen[r] = 4 | h; h = 0
		:: else -> scan(r)
		fi }
	:: d_step { seen[r] != 0 -> scan(r) }
	:: d_step { ANY(r, FOUND) -> read_found(r, 0) }
	:: d_step { MAY(NOT_READ) && ANY(r, FOUND) ->
		faults--;
		i = FIRST(r, FOUND);
		read_found(r, i);
		i = 0 }
	:: d_step { MAY(NOT_READ) && ANY(r, FOUND) && FIRST(r, FOUND) != LAST(r, FOUND) ->
		faults--;
		i = LAST(r, FOUND);
		read_found(r, i);
		i = 0 }

	/* publisher/wire/wire.c:offer_burst, common/mq/sender.c:relmq__sender_publish. The model does not rely
	 * on the check of the lease (publisher/wire/wire.c:offer), because the thread may sleep right after that
	 * check. */
	:: d_step { ANY(r, TO_WIRE) ->
		i = FIRST(r, TO_WIRE);
		place[OF(r, i)] = SENT;
		wire[r]!i;
		printf("relay %d: sends row %d\n", r, i);
		if
		:: mutation == DELETE_FIRST -> delete_row(r, i)
		:: mutation == SUCCESSOR_FIRST -> go_on(r, KEY(i))
		:: else
		fi;
		i = 0 }
	/* common/mq/sender.c:on_settled, publisher/wire/wire.c:tell,
	 * publisher/store/flight.c:relmq__store_sort_outcome */
	:: d_step { !SCANNING(r) && nempty(answer[r]) ->
		answer[r]?i,ack;
		place[OF(r, i)] = (ack -> TO_DELETE : TO_FAIL);
		if
		:: ack -> printf("relay %d: row %d is confirmed\n", r, i)
		:: else -> printf("relay %d: row %d is refused\n", r, i)
		fi;
		if
		:: ack && mutation != SUCCESSOR_FIRST -> go_on(r, KEY(i))
		:: !ack && mutation == FREE_EARLY -> free_key(r, KEY(i))
		:: else
		fi;
		i = 0;
		ack = 0 }
	/* common/mq/sender.c:relmq__sender_lost, publisher/wire/wire.c:give_back,
	 * publisher/store/flight.c:conclude: unknown. The table tells what is next. */
	:: d_step { MAY(CUT) && !SCANNING(r) && ANY(r, SENT) ->
		faults--;
		printf("relay %d: loses its connection\n", r);
		i = 1;
		do
		:: i <= rows ->
			if
			:: place[OF(r, i)] == SENT || place[OF(r, i)] == TO_WIRE -> free_key(r, KEY(i)); forget(r, i)
			:: else
			fi;
			i++
		:: else -> break
		od;
		hang_up(r);
		i = 0 }

	/* publisher/store/settler.c:settle_batch, publisher/store/flight.c:relmq__store_on_settled */
	:: d_step { !SCANNING(r) && ANY(r, TO_DELETE) ->
		do
		:: ANY(r, TO_DELETE) ->
			i = FIRST(r, TO_DELETE);
			lock_range(r, i);
			do
			:: i <= k && place[OF(r, i)] == TO_DELETE -> delete_row(r, i); forget(r, i); i++
			:: i <= k && place[OF(r, i)] != TO_DELETE -> i++
			:: else -> break
			od
		:: else -> break
		od;
		i = 0 }
	/* publisher/store/settler.c:settle_around: other sessions have locked the remaining rows */
	:: d_step { MAY(LOCKED) && !SCANNING(r) && ANY(r, TO_DELETE) && FIRST(r, TO_DELETE) != LAST(r, TO_DELETE) ->
		faults--;
		i = LAST(r, TO_DELETE);
		delete_row(r, i);
		forget(r, i);
		i = 0 }
	:: d_step { !SCANNING(r) && ANY(r, TO_FAIL) ->
		i = FIRST(r, TO_FAIL);
		fail_row(r, i);
		if
		:: mutation != FREE_EARLY -> free_key(r, KEY(i))
		:: else
		fi;
		forget(r, i);
		i = 0 }
	/* common/db/statements.c:relmq__db_run: the statement commits, the answer is lost, and the settlement is
	 * repeated */
	:: d_step { MAY(NO_ANSWER) && !SCANNING(r) && ANY(r, TO_DELETE) ->
		faults--;
		i = FIRST(r, TO_DELETE);
		delete_row(r, i);
		i = 0 }
	:: d_step { MAY(NO_ANSWER) && !SCANNING(r) && ANY(r, TO_FAIL) ->
		faults--;
		i = FIRST(r, TO_FAIL);
		fail_row(r, i);
		i = 0 }

	/* kill -9. A relay that starts again is another owner (publisher/lease.c:relmq__lease_init), and waits
	 * until the lease has run out. */
	:: d_step { MAY(CRASH) && !IDLE(r) ->
		faults--;
		printf("relay %d: is killed\n", r);
		i = 1;
		do
		:: i <= rows -> forget(r, i); i++
		:: else -> break
		od;
		taken[r * 2] = 0;
		taken[r * 2 + 1] = 0;
		held[r] = 0;
		our_epoch[r] = 0;
		bridged[r] = 0;
		past[r] = 0;
		seen[r] = 0;
		if
		:: owner == r + 1 -> owner = 0; run_out = 1
		:: else
		fi;
		hang_up(r);
		i = 0 }
	/* The promises are about the new message from now on. */
	:: d_step { MAY(REUSED) && relays == 1 && place[OF(r, rows)] == TO_DELETE && empty(left) ->
		faults--;
		status[rows] = PENDING;
		tries[rows] = 0;
		other[OF(r, rows)] = 1;
		effects = effects & ~(1 << rows);
		printf("database: another message gets the id %d\n", rows) }
	/* The relay sleeps, or its database hangs, until the lease has expired. */
	:: d_step { MAY(SLEEP) && owner == r + 1 && !run_out && !IDLE(r) ->
		faults--;
		run_out = 1;
		printf("relay %d: sleeps, and its lease runs out\n", r) }
	od
}

/* --- broker ---------------------------------------------------------------------------------- */

proctype broker(byte r)
{
	byte i;
end:
	do
	:: d_step { nempty(wire[r]) -> wire[r]?i; arrives(i); answer[r]!i,1; i = 0 }
	/* A nack, or a return and then an ack. common/mq/sender.c:on_returned notes the return, which wins over the ack
	 * (common/mq/sender.c:on_settled). */
	:: d_step { MAY(REFUSAL) && nempty(wire[r]) ->
		faults--;
		wire[r]?i;
		answer[r]!i,(mutation == RETURN_IGNORED);
		printf("  queue: refuses row %d\n", i);
		i = 0 }
	:: d_step { r == 0 && nempty(left) ->
		left?i;
		printf("  queue: from a connection that is gone:\n");
		arrives(i);
		i = 0 }
	od
}

/* --- the promises ---------------------------------------------------------------------------- */

/* Checks the promises when no step is possible any more. */
proctype judge()
{
	byte i;
end:
	atomic { timeout ->
		i = 1;
		do
		:: i <= rows ->
			if
			:: status[i] == ABANDONED
			:: else ->
				/* what was committed has had its effect, or is ABANDONED */
				lost = !(effects & (1 << i));
				assert(!lost || !(promises & LOST));
				/* in the order of its key, or is ABANDONED */
				late = (reversed & (1 << i)) != 0;
				assert(!late || !(promises & LATE));
				/* and nothing waits for ever */
				stuck = status[i] != DELETED;
				assert(!stuck || !(promises & STUCK))
			fi;
			i++
		:: else -> break
		od }
}

init {
	byte i;
	d_step {
		c_code {
			rows = given("ROWS");
			relays = given("RELAYS");
			keys = given("KEYS");
			max_attempts = given("MAX_ATTEMPTS");
			ahead = given("AHEAD");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
		};
		assert(rows > 0);
		i = 0;
		do
		:: i < MOST -> status[i] = NONE; place[OF(0, i)] = AWAY; place[OF(1, i)] = AWAY; i++
		:: else -> break
		od;
		owner = 1;
		epoch = 1;
		held[0] = 1;
		our_epoch[0] = 1;
		i = 0
	};
	atomic {
		run writer(0);
		run writer(1);
		run relay(0);
		run broker(0);
		if
		:: relays > 1 -> run relay(1); run broker(1)
		:: else
		fi;
		run judge()
	}
}
