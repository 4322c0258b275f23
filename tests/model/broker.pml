/* broker.pml - the order of one key while an installation changes from "broker": "none" to RabbitMQ, and back.
 *
 * An old relay appends to the key's list, and a new one publishes. One consumer has the deliveries, and any key
 * scheduler runs the list. README.md explains steps, hazards and the references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

#define N 3
#define OLD 0             /* the relay without a broker, and the row that says "none" */
#define NEW 1
#define NOBODY 2
hidden byte rows;         /* messages, at most N */
hidden short hazards;
hidden byte mutation;
byte faults;

#define CRASH 1           /* a relay, the consumer or setup is killed */
#define SLEEP 2           /* a relay's lease ends, and the relay goes on with what it has read */
#define RESTART 4         /* the old relay starts again after the change */
#define OTHER_KEY 8       /* the consumer looks for lists because of another message */
#define BACK 16           /* an operator runs relmq setup with "none" */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;
#define LOST 1
#define LATE 2
#define STUCK 4           /* outbox, list and queue end empty */
#define REVERTED 8        /* setup leaves RabbitMQ only while no relay of it lives, which would undo that at once */
hidden byte lost, late, stuck, reverted;

#define ROW_UNREAD 1      /* the old relay reads the row only at its start */
#define ROW_UNLOCKED 2    /* an append reads the row without a lock */
#define ROW_NOT_SET 3     /* the new relay takes a shard while the row says "none" */
#define SET_ONCE 4        /* it sets the row only at its start */
#define LIST_IGNORED 5    /* a delivery runs although its key has a list */
#define ALWAYS_TRUSTED 6  /* "no lists" is trusted whatever the row says */
#define LISTS_FIRST 7     /* the consumer reads the row after the lists */
#define ROW_REMEMBERED 8  /* it reads the row only until that has said RabbitMQ */
#define TRUST_OUTLASTS 9  /* the row says "none" for less time than a look is trusted */
#define QUEUE_UNREAD 10   /* setup leaves RabbitMQ while the queue has messages */
#define RELAYS_UNREAD 11  /* ... while a relay of it lives */
#define NO_FENCE 12       /* setup leaves the epochs of the leases as they are */
#define QUEUE_FIRST 13    /* it looks at the queue before it raises them */

bit row = OLD;
bit shared, exclusive;    /* the locks on the row: of an append, and of setup */
byte first;               /* the first row of the outbox */
byte holder = NOBODY;     /* whose epoch the lease has */
bit leased;               /* the lease has not expired */
bit runs[2], lives[2];    /* the process; its row in outbox_relay */
bit has_read[2];          /* rows of the outbox, under a lease that may be over */
byte next[2];             /* all before this message are confirmed */
bit appending;
chan list = [N] of { byte };
chan queue = [4 * N] of { byte }; /* a delivery stays the first until its ack */
bit trusted, saw_rabbitmq;
bit may_trust;            /* the second of the present look is not over */
byte effects;
bit done[N];
hidden byte m;

inline take_effect()
{
	late = !done[m] && m != effects;
	printf("message %d: runs\n", m);
	assert(!late || !(promises & LATE));
	effects = effects + !done[m];
	done[m] = 1
}

/* A copy joins its row. */
inline append()
{
	printf("message %d: goes to the list\n", m);
	if
	:: list ?? [eval(m)]
	:: else -> list ! m
	fi
}

inline lapse(p)
{
	lives[p] = 0;
	leased = leased && holder != p
}

inline end_relay(p)
{
	printf("relay %d: ends\n", p);
	lapse(p);
	runs[p] = 0;
	has_read[p] = 0;
	next[p] = 0;
	shared = shared && p != OLD;
	appending = appending && p != OLD
}

#define MAY_SET (!shared && !exclusive)
#define SETS_AT_CLAIM(p) (p == NEW && mutation != SET_ONCE && mutation != ROW_NOT_SET)
#define MAY_SEND(p) (has_read[p] && next[p] < rows)

proctype relay(bit p)
{
end:
	do
	/* common/records/homes/broker_row.c:relmq__broker_row_require_none */
	:: d_step { p == OLD && !runs[p] && row == OLD -> runs[p] = 1; printf("relay 0: starts\n") }
	:: d_step { p == OLD && !runs[p] && row == NEW && MAY(RESTART) ->
		faults--;
		runs[p] = 1;
		printf("relay 0: starts, and has read the row just before its change\n") }
	/* common/records/homes/broker_row.c:relmq__broker_row_set */
	:: d_step { p == NEW && !runs[p] && MAY_SET ->
		runs[p] = 1;
		row = (mutation == ROW_NOT_SET -> row : NEW);
		printf("relay 1: starts\n") }
	/* publisher/lease.c:renew */
	:: d_step { runs[p] && !lives[p] -> lives[p] = 1 }
	/* publisher/lease.c:claim, and a scan */
	:: d_step { runs[p] && !leased && !(p == OLD && appending) && (MAY_SET || !SETS_AT_CLAIM(p)) ->
		row = (SETS_AT_CLAIM(p) -> NEW : row);
		holder = p;
		leased = 1;
		has_read[p] = 1;
		next[p] = first;
		printf("relay %d: takes the shard\n", p) }
	/* common/records/waiting/append.c:append_once */
	:: d_step { p == OLD && MAY_SEND(p) && !appending && !exclusive ->
		if
		:: row == NEW && mutation != ROW_UNREAD -> end_relay(p)
		:: else -> appending = 1; shared = mutation != ROW_UNREAD && mutation != ROW_UNLOCKED
		fi }
	/* common/records/waiting/append.c:insert_and_commit */
	:: d_step { p == OLD && appending -> m = next[p]; append(); next[p]++; appending = 0; shared = 0 }
	:: d_step { p == NEW && MAY_SEND(p) && len(queue) < 4 * N ->
		printf("message %d: is published\n", next[p]);
		queue ! next[p];
		next[p]++ }
	/* publisher/store/settle.c:relmq__settle_confirmed compares the epoch, and not the expiry */
	:: d_step { holder == p && next[p] > first -> first = next[p]; printf("relay %d: settles\n", p) }
	:: d_step { runs[p] && MAY(CRASH) -> faults--; end_relay(p) }
	:: d_step { runs[p] && MAY(SLEEP) -> faults--; lapse(p); printf("relay %d: sleeps\n", p) }
	od
}

inline read_row()
{
	saw_rabbitmq = row == NEW || mutation == ALWAYS_TRUSTED || mutation == ROW_REMEMBERED && saw_rabbitmq
}

/* consumer/worker/room.c:relmq__worker_has_deferred_keys */
inline look()
{
	d_step { may_trust = 1; read_row() };
	d_step { has_list = len(list) > 0 };
	d_step {
		if
		:: mutation == LISTS_FIRST -> read_row()
		:: else
		fi;
		trusted = may_trust && saw_rabbitmq && !has_list;
		printf("the consumer has looked: list %d, trusted %d\n", has_list, trusted) }
}

proctype consumer()
{
	bit has_list;
end:
	do
	:: d_step { MAY(OTHER_KEY) -> faults-- }; look()
	:: len(queue) > 0 ->
		if
		:: d_step { trusted -> has_list = 0 }
		:: look()
		fi;
		/* consumer/worker/lists.c:relmq__lists_join; the list is locked, or has ended */
		d_step {
			queue ? <m>;
			if
			:: has_list && len(list) > 0 && !done[m] && mutation != LIST_IGNORED -> append()
			:: else -> take_effect()
			fi };
		if
		:: d_step { queue ? m }
		:: d_step { MAY(CRASH) -> faults--; trusted = 0; saw_rabbitmq = 0 }
		fi
	od
}

/* consumer/held_keys/scheduler_scan.c:take_due and consumer/held_keys/scheduler_batches.c:settle_group */
proctype scheduler()
{
end:
	do
	:: d_step { len(list) > 0 -> list ? <m>; take_effect() }; d_step { list ? m }
	od
}

#define IS_EMPTY (len(queue) == 0 || mutation == QUEUE_UNREAD)

/* One transaction, which holds the row's lock. Raising the epochs early only makes the relays read again. */
proctype setup()
{
end:
	do
	:: d_step { MAY(BACK) && row == NEW && !shared -> faults--; exclusive = 1 };
		if
		:: mutation == QUEUE_FIRST && IS_EMPTY
		:: mutation != QUEUE_FIRST
		:: goto refuse
		fi;
		if
		:: d_step { !lives[NEW] && !(leased && holder == NEW) || mutation == RELAYS_UNREAD ->
			reverted = lives[NEW];
			assert(!reverted || !(promises & REVERTED));
			holder = (mutation == NO_FENCE -> holder : NOBODY);
			leased = 0 }
		:: goto refuse
		fi;
		if
		:: IS_EMPTY || mutation == QUEUE_FIRST
		:: goto refuse
		fi;
		d_step {
			row = OLD;
			trusted = trusted && mutation == TRUST_OUTLASTS;
			may_trust = may_trust && mutation == TRUST_OUTLASTS;
			printf("setup: leaves RabbitMQ\n") };
refuse:		exclusive = 0
	od
}

proctype judge()
{
end:
	atomic { timeout ->
		lost = effects != rows;
		assert(!lost || !(promises & LOST));
		stuck = first != rows || len(list) + len(queue) > 0;
		assert(!stuck || !(promises & STUCK)) }
}

init {
	c_code {
		rows = given("ROWS");
		hazards = given("HAZARDS");
		mutation = given("MUTATION");
		promises = given("PROMISES");
		now.faults = given("FAULTS");
	};
	atomic {
		run relay(OLD);
		run relay(NEW);
		run consumer();
		run scheduler();
		run setup();
		run judge()
	}
}
