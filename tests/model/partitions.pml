/* partitions.pml - a queue with `partitions`: routing, handover and resize, as in consumer/partitions/.
 *
 * There are three messages of one key, the work queue and two partitions. With a count of 2 the key belongs to
 * partition 0, and with 3 to partition 1. Each queue has an active consumer, and may have a former one, which has lost
 * its connection and goes on with what it holds. Each subscription has its own channel, so the queues lose their
 * consumers one by one. README.md explains steps, hazards and the references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

/* --- what is given --------------------------------------------------------------------------- */

hidden byte rows;
hidden short counts;      /* the count of each epoch, as decimal digits from the right; the same twice: called off */
hidden short hazards;
hidden byte mutation;
byte faults;              /* how many hazards may happen in total */
#define N 3
#define COUNT_OF(e) (counts / ((e) == 0 -> 1 : ((e) == 1 -> 10 : ((e) == 2 -> 100 : 1000))) % 10)

#define CUT 1             /* a consumer loses its connection. It goes on for any number of steps; a kill is none */
#define YIELD 2           /* a consumer hands a partition over */
#define REFUSAL 4         /* a partition is full or missing */
#define NO_CONFIRM 8      /* a partition has stored a message, and its confirm is lost */
#define SLEEP 16          /* a process sleeps in the middle of a resize, and goes on later */
#define RELEASED 32       /* a consumer of 0.1.0 or 0.2.0, which knows no layout, takes the work queue */
#define UNTIMELY 64       /* ... even while partitions hold messages */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;     /* the promises to check */
#define LOST 1            /* every message has had its effect */
#define STUCK 2           /* the queues become empty, and each resize ends */
#define LATE 4            /* effects follow the order of their key */
#define DOUBLED 8         /* no message has its effect twice */
#define NEEDLESS 16       /* handovers alone park no message */
hidden byte lost, stuck, late, doubled, needless;

#define OWN_COUNT 1            /* a new router takes the count from its configuration */
#define READ_FIRST 2           /* the row is read before the delivery */
#define INBOX_APART 3          /* a partition has its own name in the inbox */
#define ACK_UNCONFIRMED 4      /* the router acks what it has published */
#define REFUSAL_ACKED 5        /* a nack or a return counts as a confirm */
#define MANY_A_KEY 6           /* a key has several unconfirmed messages */
#define FENCE_EARLY 7          /* the fence is a read from before the confirm */
#define FENCE_NO_EPOCH 8       /* the fence looks only at `draining` */
#define FENCE_NO_DRAINING 9    /* ... or only at the epoch */
#define FENCED_PASSED 10       /* a message that waits for its second forward does not hold its key */
#define OWN_WORK_PASSED 11     /* the router forwards while its workers have a message of the key */
#define NO_MARKER 12           /* a resize trusts the broker's count, which leaves out what is delivered */
#define MARKER_ONCE 13         /* a marker is not sent again */
#define MARKER_OVERTAKES 14    /* a marker has a higher priority than the messages */
#define MARKER_AT_ONCE 15      /* a marker is answered when it is received */
#define MARKER_OUTLIVES 16     /* a marker is answered after the deliveries before it were dropped */
#define ANY_EPOCH 17           /* the answers of an earlier resize count */
#define ANY_ANSWER 18          /* one partition's answer is enough */
#define NO_COMPARE 19          /* the row is set without a comparison */
#define ONLY_STARTER 20        /* only the process that began a resize goes on with it */
#define ONLY_CURRENT 21        /* partitions beyond the count have no consumer */
#define CANCEL 22              /* a consumer yields by basic.cancel */
#define YIELDS_FOR_EVER 23     /* a consumer yields however often its messages were delivered */
#define NOT_UPGRADED 24        /* a released consumer is left on a queue whose partitions are in use */
#define NO_LEASE 25            /* a worker runs a delivery of the work queue however old the last read is */
#define LEASE_NOT_AWAITED 26   /* a resize from a count of 1 ends at once */
#define CALLED_OFF_SILENTLY 27 /* a resize is called off, and the epoch stays */

#define YIELD_BELOW 2     /* the code allows more of each */
#define DELIVERY_LIMIT 3

/* --- the database ---------------------------------------------------------------------------- */

byte epoch;               /* the layout's row */
bit draining;             /* `wanted` differs from `partitions` */
bit answered[2];          /* the partition has answered the marker of this epoch */
byte inbox[N];            /* a bit for each name under which the message is DONE */
#define WANTED (COUNT_OF(epoch + 1) != 0)

hidden byte i;

/* consumer/transaction/transaction.c:run_single */
inline run_handler(m, name)
{
	if
	:: !(inbox[m] & name) ->
		printf("message %d: has its effect\n", m);
		doubled = inbox[m] != 0;
		assert(!doubled || !(promises & DOUBLED));
		late = m > 0 && !inbox[m - 1];
		assert(!late || !(promises & LATE));
		inbox[m] = inbox[m] | name
	:: else
	fi
}

/* --- the partitions -------------------------------------------------------------------------- */

/* A list has four bits for each entry, and its head on the right: 1 + a message, or MARKER + an epoch. */
#define MARKER 4
#define HEAD(l) ((l) & 15)
#define AT(l, n) ((l) >> 4 * (n) & 15)
#define LENGTH(l) (((l) > 0) + ((l) >> 4 > 0) + ((l) >> 8 > 0) + ((l) >> 12 > 0) + ((l) >> 16 > 0) + \
	((l) >> 20 > 0) + ((l) >> 24 > 0))
#define HAS(l, e) (AT(l, 0) == e || AT(l, 1) == e || AT(l, 2) == e || AT(l, 3) == e || AT(l, 4) == e || \
	AT(l, 5) == e || AT(l, 6) == e)
#define HAS_ROOM(p) (LENGTH(queue[p]) < 7)
#define PARTITION_OF(e) (COUNT_OF(e) - 2)

int queue[2];             /* what is not acked */
int former[2];            /* what a former consumer still holds */
byte deliveries[2];       /* of the head, by handovers */
byte marked[2];           /* a bit for each epoch whose marker was sent; only for MARKER_ONCE */

inline append(p, entry)
{
	queue[p] = queue[p] | (entry) << 4 * LENGTH(queue[p])
}

/* A worker runs a message. A marker is answered when all before it are settled. */
inline settle(p, entry)
{
	if
	:: entry >= MARKER ->
		answered[p] = answered[p] || entry == MARKER + epoch || mutation == ANY_EPOCH;
		printf("partition %d: the marker of epoch %d is answered\n", p, entry - MARKER)
	:: else -> run_handler(entry - 1, (mutation == INBOX_APART -> 2 << p : 1))
	fi
}

#define IS_CONSUMED(p) (mutation != ONLY_CURRENT || COUNT_OF(epoch) > 1)

proctype partition(byte p)
{
end:
	do
	/* consumer/receive/subscriptions.c:pass_marker, consumer/partitions/resize.c:answer. The ack is part of this
	 * step: a lost one leaves only a duplicate, as consumer.pml shows. */
	:: d_step { queue[p] && IS_CONSUMED(p) -> settle(p, HEAD(queue[p])); deliveries[p] = 0; queue[p] = queue[p] >> 4 }
	:: d_step { mutation == MARKER_AT_ONCE && AT(queue[p], 1) >= MARKER -> settle(p, AT(queue[p], 1)) }

	/* consumer/receive/channel.c:relmq__channel_lost. The backup gets all that is not acked, in order. */
	:: d_step { MAY(CUT) && queue[p] && !former[p] ->
		faults--;
		printf("partition %d: its consumer loses the connection\n", p);
		former[p] = queue[p] }
	:: d_step { former[p] -> settle(p, HEAD(former[p])); former[p] = former[p] >> 4 }
	:: d_step { former[p] && mutation != CANCEL -> former[p] = 0 }
	:: d_step { mutation == MARKER_OUTLIVES && former[p] && HEAD(former[p]) < MARKER -> former[p] = former[p] >> 4 }

	/* consumer/receive/subscriptions.c:should_release, consumer/receive/subscriptions.c:tick_open. A close gives
	 * back what is not acked, and uses up one of its deliveries. After a cancel the consumer keeps that, and the
	 * next one gets what follows. */
	:: d_step { MAY(YIELD) && queue[p] && !former[p] &&
		(deliveries[p] < YIELD_BELOW || mutation == YIELDS_FOR_EVER) ->
		faults--;
		printf("partition %d: its consumer yields\n", p);
		if
		:: mutation == CANCEL -> former[p] = HEAD(queue[p]); queue[p] = queue[p] >> 4
		:: else -> deliveries[p]++
		fi;
		needless = deliveries[p] >= DELIVERY_LIMIT;
		assert(!needless || !(promises & NEEDLESS)) }
	od
}

/* --- the work queue and its routers ---------------------------------------------------------- */

bit acked[N];
byte next;                /* the next message to deliver on the active channel */
bit current;              /* the router that has this channel; the other one is the former */

/* A message whose fence fails is READY again. FENCED is only for FENCED_PASSED. */
mtype = { NONE, RECEIVED, READY, WORKING, SENT, CONFIRMED, FENCED, FINISHED };
typedef Router {
	mtype state[N];
	byte sent_in[N];      /* the epoch under which a message was forwarded */
	byte seen;            /* its copy of the row */
	bit seen_draining;
	bit has_lease;        /* that copy has a count of 1 and no resize, and is less than a second old */
	bit is_released
};
Router routers[2];
bit standby_has_lease;    /* a standby reads the row too */
#define R routers[r]
#define HOLDS(r, s) (routers[r].state[0] == s || routers[r].state[1] == s || routers[r].state[2] == s)
#define IS_IDLE(r) (routers[r].state[0] == NONE && routers[r].state[1] == NONE && routers[r].state[2] == NONE)

#define DONE_WITH (r == current -> FINISHED : NONE) /* an ack on a lost channel does nothing */
#define IS_PLAIN (COUNT_OF(R.seen) == 1 || R.is_released || mutation == OWN_COUNT && r == 1)
#define MAY_WORK (R.has_lease || R.is_released || mutation == OWN_COUNT && r == 1 || mutation == NO_LEASE && IS_PLAIN)
/* Whether the earlier message e lets a later one of its key go to a worker, or to a partition. The code is stricter: in
 * consumer/receive/sides.c:relmq__sides_change_if_due all keys wait, and in consumer/partitions/forward.c:send_all a
 * key waits for the fence. */
#define IS_GONE(e) (R.state[e] == NONE || R.state[e] == FINISHED || R.state[e] == FENCED)
#define LETS_WORK(e) (IS_GONE(e) || R.state[e] == WORKING)
#define LETS_FORWARD(e) (IS_GONE(e) || R.state[e] == CONFIRMED && R.sent_in[e] == R.seen || \
	mutation == OWN_WORK_PASSED && R.state[e] == WORKING || mutation == MANY_A_KEY && R.state[e] == SENT)
#define IS_NOT_WORKING(e) (R.state[e] != WORKING)
#define IS_NOT_SENT(e) (R.state[e] != SENT)
#define ALL_BEFORE(m, f) ((m < 1 || f(0)) && (m < 2 || f(1)))
#define WAITS(m) (R.state[m] == READY || R.state[m] == FENCED)
#define FENCE_HOLDS(m) ((R.sent_in[m] == epoch || mutation == FENCE_NO_EPOCH) && \
	(!draining || mutation == FENCE_NO_DRAINING) || mutation == FENCE_EARLY)

inline forget(r)
{
	for (i : 0 .. N - 1) {
		R.state[i] = NONE;
		R.sent_in[i] = 0
	};
	R.seen = 0;
	R.seen_draining = 0;
	R.has_lease = 0;
	R.is_released = 0
}

/* A standby becomes active, and gets all that is not acked, in order. */
inline take_over()
{
	for (i : 0 .. N - 1) {
		routers[current].state[i] = (routers[current].state[i] == FINISHED -> NONE : routers[current].state[i])
	};
	current = 1 - current;
	forget(current);
	routers[current].has_lease = standby_has_lease;
	standby_has_lease = 0;
	next = 0;
	do
	:: next < rows && acked[next] -> next++
	:: else -> break
	od;
	skip
}

proctype message(byte r; byte m)
{
end:
	do
	:: d_step { r == current && next == m && m < rows ->
		next++;
		R.state[m] = (acked[m] -> NONE : (mutation == READ_FIRST -> READY : RECEIVED)) }

	/* consumer/worker/layout.c:relmq__worker_check_layout: with a count of 1 the router is an ordinary consumer,
	 * which needs no read after the delivery. */
	:: d_step { (WAITS(m) || R.state[m] == RECEIVED) && MAY_WORK && ALL_BEFORE(m, LETS_WORK) -> R.state[m] = WORKING }
	:: d_step { R.state[m] == WORKING && ALL_BEFORE(m, IS_NOT_WORKING) -> R.state[m] = DONE_WITH; run_handler(m, 1) }

	/* consumer/partitions/forward.c:try_to_send, consumer/partitions/forward.c:on_outcome */
	:: d_step { WAITS(m) && !IS_PLAIN && !R.seen_draining && ALL_BEFORE(m, LETS_FORWARD) ->
		R.state[m] = SENT;
		R.sent_in[m] = R.seen;
		acked[m] = acked[m] || mutation == ACK_UNCONFIRMED && r == current;
		printf("router %d: publishes message %d in epoch %d\n", r, m, R.seen) }
	:: d_step { R.state[m] == SENT && ALL_BEFORE(m, IS_NOT_SENT) && HAS_ROOM(PARTITION_OF(R.sent_in[m])) ->
		append(PARTITION_OF(R.sent_in[m]), 1 + m);
		R.state[m] = CONFIRMED;
		printf("partition %d: stores message %d\n", PARTITION_OF(R.sent_in[m]), m) }
	:: d_step { MAY(NO_CONFIRM) && R.state[m] == SENT && HAS_ROOM(PARTITION_OF(R.sent_in[m])) ->
		faults--;
		append(PARTITION_OF(R.sent_in[m]), 1 + m);
		R.state[m] = READY;
		printf("partition %d: stores message %d, and the confirm is lost\n", PARTITION_OF(R.sent_in[m]), m);
		R.sent_in[m] = 0 }
	:: d_step { MAY(REFUSAL) && R.state[m] == SENT ->
		faults--;
		printf("partition %d: refuses message %d\n", PARTITION_OF(R.sent_in[m]), m);
		R.state[m] = (mutation == REFUSAL_ACKED -> CONFIRMED : READY);
		R.sent_in[m] = (mutation == REFUSAL_ACKED -> R.sent_in[m] : 0) }

	/* consumer/receive/handover.c:finish */
	:: d_step { R.state[m] == FINISHED -> R.state[m] = NONE; acked[m] = 1 }
	od
}

#define GIVES_LEASE (COUNT_OF(epoch) == 1 && !draining)

proctype router(byte r)
{
end:
	do
	/* consumer/partitions/loop.c:turn, consumer/partitions/forward.c:fence: one read of the row serves what was
	 * received before it, and is the fence of what was confirmed before it. consumer/worker/layout.c:read_layouts
	 * gives the lease. */
	:: d_step { !R.is_released && (HOLDS(r, RECEIVED) || HOLDS(r, CONFIRMED) ||
		(r == current || !IS_IDLE(r)) &&
		(R.seen != epoch || R.seen_draining != draining || R.has_lease != GIVES_LEASE)) ->
		printf("router %d: reads epoch %d, draining %d\n", r, epoch, draining);
		for (i : 0 .. N - 1) {
			if
			:: R.state[i] == RECEIVED -> R.state[i] = READY
			:: R.state[i] == CONFIRMED ->
				R.state[i] = (FENCE_HOLDS(i) -> DONE_WITH : (mutation == FENCED_PASSED -> FENCED : READY));
				R.sent_in[i] = 0
			:: else
			fi
		};
		R.seen = epoch;
		R.seen_draining = draining;
		R.has_lease = GIVES_LEASE }
	:: d_step { R.has_lease && draining -> R.has_lease = 0 }
	:: d_step { r == 0 && (standby_has_lease -> draining : MAY(CUT) && GIVES_LEASE) ->
		standby_has_lease = !standby_has_lease }
	:: d_step { MAY(CUT) && r == current -> faults--; printf("router %d: loses its connection\n", r); take_over() }
	:: d_step { r != current && (!IS_IDLE(r) || R.seen || R.seen_draining || R.has_lease) -> forget(r) }
	:: d_step { MAY(RELEASED) && r == current &&
		(!queue[0] && !queue[1] || hazards & UNTIMELY || mutation == NOT_UPGRADED) ->
		faults--;
		printf("a released consumer takes the work queue\n");
		take_over();
		routers[current].is_released = 1 }
	od
}

/* --- the resize ------------------------------------------------------------------------------ */

bit orphaned;             /* the process that began the resize is gone */
byte sleeper;             /* 1 + the epoch that a sleeping process has read */

#define IS_CALLED_OFF (COUNT_OF(epoch + 1) == COUNT_OF(epoch))
#define NO_LEASE_RUNS (!routers[0].has_lease && !routers[1].has_lease && !standby_has_lease || \
	mutation == LEASE_NOT_AWAITED)
#define IS_DRAINED (COUNT_OF(epoch) == 1 || mutation == NO_MARKER || answered[0] && answered[1] || \
	mutation == ANY_ANSWER && (answered[0] || answered[1]))
#define IS_TENDED (draining && !(mutation == ONLY_STARTER && orphaned))
#define NEEDS_MARKER(p) (IS_TENDED && !IS_DRAINED && !answered[p] && !HAS(queue[p], MARKER + epoch) && \
	HAS_ROOM(p) && !(marked[p] >> epoch & 1))

/* consumer/partitions/resize.c:send_marker. In an empty partition the answer is part of this step, to save states. */
inline send_marker(p, stored)
{
	printf("the marker of epoch %d goes to partition %d; stored: %d\n", epoch, p, stored);
	marked[p] = marked[p] | (mutation == MARKER_ONCE) << epoch;
	if
	:: stored && (!queue[p] || mutation == MARKER_OVERTAKES) -> settle(p, MARKER + epoch)
	:: stored && queue[p] && mutation != MARKER_OVERTAKES -> append(p, MARKER + epoch)
	:: else
	fi
}

/* Any process takes these steps. None of them needs the work queue. */
proctype resizer()
{
end:
	do
	/* consumer/partitions/resize.c:begin, consumer/partitions/resize.c:continue_resize */
	:: d_step { WANTED && !draining -> draining = 1; printf("epoch %d is draining\n", epoch) }
	:: d_step { NEEDS_MARKER(0) -> send_marker(0, 1) }
	:: d_step { NEEDS_MARKER(1) -> send_marker(1, 1) }
	:: d_step { MAY(REFUSAL) && NEEDS_MARKER(0) -> faults--; send_marker(0, 0) }
	:: d_step { IS_TENDED && (IS_DRAINED && NO_LEASE_RUNS || IS_CALLED_OFF) ->
		draining = 0;
		epoch++;
		answered[0] = answered[0] && mutation == ANY_EPOCH;
		answered[1] = answered[1] && mutation == ANY_EPOCH;
		printf("epoch %d has the count %d\n", epoch, COUNT_OF(epoch)) }
	:: d_step { MAY(SLEEP) && mutation == CALLED_OFF_SILENTLY && draining -> faults--; draining = 0 }
	:: d_step { MAY(CUT) && mutation == ONLY_STARTER && draining -> faults--; orphaned = 1 }

	/* common/records/queues/queue_write.c:relmq__layout_end_resize: a process has read that the row is draining, and
	 * wakes up when others have gone on. */
	:: d_step { MAY(SLEEP) && draining && !sleeper -> faults--; sleeper = 1 + epoch }
	:: d_step { sleeper && COUNT_OF(sleeper - 1) > 1 && HAS_ROOM(PARTITION_OF(sleeper - 1)) ->
		printf("a sleeper sends the marker of epoch %d\n", sleeper - 1);
		append(PARTITION_OF(sleeper - 1), MARKER + sleeper - 1);
		sleeper = 0 }
	:: d_step { sleeper && sleeper <= epoch && mutation == NO_COMPARE ->
		printf("a sleeper ends the resize of epoch %d\n", sleeper - 1);
		epoch = sleeper;
		draining = 0;
		sleeper = 0 }
	od
}

/* Checks the promises when no step is possible any more. */
#define IS_LOST(m) (m < rows && !inbox[m])
#define IS_LEFT(m) (m < rows && !acked[m])
proctype judge()
{
end:
	atomic { timeout ->
		stuck = IS_LEFT(0) || IS_LEFT(1) || IS_LEFT(2) || queue[0] || queue[1] || WANTED;
		assert(!stuck || !(promises & STUCK));
		lost = IS_LOST(0) || IS_LOST(1) || IS_LOST(2);
		assert(!lost || !(promises & LOST)) }
}

init {
	d_step {
		c_code {
			rows = given("ROWS");
			counts = given("COUNTS");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
		};
		assert(rows > 0);
		forget(0);
		forget(1)
	};
	atomic {
		run message(0, 0);
		run message(0, 1);
		run message(0, 2);
		run message(1, 0);
		run message(1, 1);
		run message(1, 2);
		run router(0);
		run router(1);
		run partition(0);
		run partition(1);
		run resizer();
		run judge()
	}
}
