/* external.pml - a message for an external handler (exec, http) is claimed with a lease, run and marked, as in
 * consumer/external/.
 *
 * There are one message, its copies, and two workers in two processes. README.md explains steps, hazards and the
 * references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

/* --- what is given --------------------------------------------------------------------------- */

hidden byte max_attempts;
hidden byte killer;       /* the message kills each process that runs it */
hidden short hazards;
hidden byte mutation;
byte faults;              /* how many hazards may happen in total */
byte retries;             /* how often the handler may say RETRY */

#define CRASH 1           /* a consumer is killed */
#define CUT 2             /* a channel closes; begun work continues */
#define TWICE 4           /* the publisher sends the message once more */
#define SLEEP 8           /* the lease runs out while its owner sleeps */
#define NO_ANSWER 16      /* a statement commits, and its answer is lost */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;     /* the promises to check */
#define LOST 1            /* the handler has finished, or the message is parked */
#define STUCK 2           /* nothing waits for ever */
#define DOUBLED 4         /* the handler has run once */
#define ENDLESS 8         /* the message does not kill processes for ever */
#define UNMARKED 16       /* no worker that has kept its lease begins a message that is DONE */
hidden byte lost, stuck, doubled, endless, unmarked;

#define LIVE_IS_DONE 1    /* a message under another's live claim is acked */
#define NO_LEASE 2        /* a live claim is taken from its worker */
#define START_UNRECORDED 3    /* starts are not counted */
#define ACK_FIRST 4       /* acked before the handler has run */
#define NO_FENCE 5        /* DONE is written whatever the claim's epoch and owner are */

/* --- the broker, and message_inbox ----------------------------------------------------------- */

byte copies[3];           /* in the queue: new, redelivered once, more often */
byte parked;

mtype = { NONE, PROCESSING, DONE };
mtype state;
mtype = { FREE, LIVE, OVER };
mtype lease;              /* FREE: none */
byte owner;               /* worker + 1; 0: none, 3: a dead worker */
byte epoch, starts;

/* --- a worker -------------------------------------------------------------------------------- */

mtype = { IDLE, HAS, CLAIMED, RAN, FAILED, GIVEN_UP };
mtype worker[2];
byte redeliveries[2];          /* how often the message was redelivered */
bit gone[2];              /* the worker's channel is gone */
byte under[2];            /* the epoch of its claim; 0: none */
byte had[2];              /* the starts that the claim found */
bit slept[2];             /* the lease of its claim has run out */

byte runs, deaths;

/* consumer/worker/outcome.c:relmq__outcomes_pass, consumer/receive/handover.c:relmq__receiver_collect: acked, if its
 * channel lives */
inline finish(w)
{
	worker[w] = IDLE;
	redeliveries[w] = 0;
	gone[w] = 0;
	under[w] = 0;
	had[w] = 0;
	slept[w] = 0
}

#define MORE(n) ((n) < 2 -> (n) + 1 : 2)
inline give_back(w) { copies[MORE(redeliveries[w])]++ }

/* consumer/receive/handover.c:may_crash: a message redelivered once may only have been near a
 * crash */
#define ISOLATED(w) (redeliveries[w] > 1)

/* kill -9: the broker has the message back, and the claim stays until its time is over */
inline die(w)
{
	if
	:: !gone[w] && !(mutation == ACK_FIRST && worker[w] != HAS) -> give_back(w)
	:: else
	fi;
	owner = (owner == w + 1 -> 3 : owner);
	finish(w)
}

#define TOO_OFTEN(w) (ISOLATED(w) && had[w] > max_attempts + 1)
#define OWNS(w) (state == PROCESSING && epoch == under[w] && owner == w + 1)

/* consumer/inbox/lease.c:build_take, consumer/inbox/lease.c:read_claim */
inline claim(w)
{
	if
	:: state == NONE || state == PROCESSING && (lease != LIVE || owner == w + 1 || mutation == NO_LEASE) ->
		if
		:: state == NONE || !ISOLATED(w) -> starts = 1
		:: !(state == NONE || !ISOLATED(w)) && lease != FREE && owner != w + 1 &&
			mutation != START_UNRECORDED -> starts++
		:: else
		fi;
		state = PROCESSING;
		epoch++;
		owner = w + 1;
		lease = LIVE;
		under[w] = epoch;
		had[w] = starts;
		slept[w] = 0;
		worker[w] = CLAIMED;
		printf("worker %d: claims the message, epoch %d, start %d\n", w, epoch, starts)
	:: state == DONE -> printf("worker %d: the message is a duplicate\n", w); finish(w)
	:: else -> /* only with LIVE_IS_DONE, see below */
		printf("worker %d: takes the message for a duplicate\n", w);
		finish(w)
	fi
}

proctype consumer(byte w)
{
end:
	do
	/* consumer/worker/worker_queue.c:relmq__worker_queue_pick */
	:: d_step { worker[w] == IDLE && copies[2] > 0 -> copies[2]--; redeliveries[w] = 2; worker[w] = HAS }
	:: d_step { worker[w] == IDLE && copies[1] > 0 -> copies[1]--; redeliveries[w] = 1; worker[w] = HAS }
	:: d_step { worker[w] == IDLE && copies[0] > 0 -> copies[0]--; worker[w] = HAS }
	/* consumer/inbox/lease.c:relmq__claim_take. A message under another worker's claim is tried again later. */
	:: d_step { worker[w] == HAS && (state != PROCESSING || lease != LIVE || owner == w + 1 ||
		mutation == LIVE_IS_DONE || mutation == NO_LEASE) -> claim(w) }
	/* consumer/worker/loop.c:drop_stale */
	:: d_step { worker[w] == HAS && gone[w] -> finish(w) }

	/* consumer/external/external.c:may_start */
	:: d_step { worker[w] == CLAIMED && TOO_OFTEN(w) -> worker[w] = GIVEN_UP }
	/* consumer/external/calls.c:relmq__calls_step */
	:: d_step { worker[w] == CLAIMED && !TOO_OFTEN(w) && !killer ->
		unmarked = state == DONE && !slept[w];
		assert(!unmarked || !(promises & UNMARKED));
		runs++;
		worker[w] = RAN;
		printf("worker %d: runs the message\n", w) }
	:: d_step { worker[w] == CLAIMED && !TOO_OFTEN(w) && killer ->
		deaths++;
		endless = deaths > 8 * (max_attempts + 1); /* each copy begins the count anew, twice */
		assert(!endless || !(promises & ENDLESS));
		printf("worker %d: is ended by the message\n", w);
		die(w) }
	:: d_step { worker[w] == CLAIMED && !TOO_OFTEN(w) && !killer && retries > 0 ->
		retries--;
		worker[w] = FAILED;
		printf("worker %d: the message says RETRY\n", w) }

	/* consumer/external/settle.c:finish, consumer/inbox/lease.c:relmq__claim_finish. A worker whose claim was
	 * taken over checks again (consumer/external/settle.c:recheck): the message is DONE, or the worker waits
	 * for the new claim. */
	:: d_step { worker[w] == RAN ->
		if
		:: OWNS(w) || mutation == NO_FENCE ->
			state = DONE;
			lease = FREE;
			printf("worker %d: marks the message\n", w);
			finish(w)
		:: !OWNS(w) && state == DONE -> finish(w)
		:: else -> under[w] = 0; had[w] = 0; worker[w] = HAS; printf("worker %d: the claim was taken over\n", w)
		fi }
	:: d_step { MAY(NO_ANSWER) && worker[w] == RAN && OWNS(w) -> faults--; state = DONE; lease = FREE }
	/* consumer/external/settle.c:release, consumer/inbox/lease.c:relmq__claim_release; then a retry or parking,
	 * and the ack */
	:: d_step { worker[w] == FAILED || worker[w] == GIVEN_UP ->
		if
		:: state == PROCESSING && epoch == under[w] ->
			lease = FREE;
			owner = 0;
			if
			:: worker[w] == FAILED -> copies[0]++
			:: else -> parked++; printf("worker %d: parks the message\n", w)
			fi;
			finish(w)
		:: !(state == PROCESSING && epoch == under[w]) && state == DONE -> finish(w)
		:: else -> under[w] = 0; had[w] = 0; worker[w] = HAS
		fi }
	:: d_step { MAY(NO_ANSWER) && (worker[w] == FAILED || worker[w] == GIVEN_UP) && OWNS(w) ->
		faults--;
		lease = FREE;
		owner = 0 }

	:: d_step { MAY(CRASH) && worker[w] != IDLE -> faults--; printf("worker %d: is killed\n", w); die(w) }
	:: d_step { MAY(CUT) && worker[w] != IDLE && !gone[w] ->
		faults--;
		gone[w] = 1;
		give_back(w);
		printf("worker %d: its channel ends\n", w) }
	/* consumer/external/external.c:tick renews the lease, unless the worker sleeps */
	:: d_step { MAY(SLEEP) && lease == LIVE && owner == w + 1 ->
		faults--;
		lease = OVER;
		slept[w] = 1;
		printf("worker %d: sleeps, and its lease runs out\n", w) }
	od
}

proctype others()
{
end:
	do
	:: d_step { lease == LIVE && owner == 3 -> lease = OVER; printf("the lease of a dead worker runs out\n") }
	:: d_step { MAY(TWICE) -> faults--; copies[0]++; printf("queue: again\n") }
	od
}

/* Checks the promises when no step is possible any more. */
proctype judge()
{
end:
	atomic { timeout ->
		lost = runs == 0 && parked == 0;
		assert(!lost || !(promises & LOST));
		stuck = copies[0] + copies[1] + copies[2] > 0 || worker[0] != IDLE || worker[1] != IDLE ||
			state == PROCESSING && !parked;
		assert(!stuck || !(promises & STUCK));
		doubled = runs > 1;
		assert(!doubled || !(promises & DOUBLED)) }
}

init {
	d_step {
		c_code {
			max_attempts = given("MAX_ATTEMPTS");
			killer = given("KILLER");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
			now.retries = given("RETRIES");
		};
		assert(max_attempts > 0);
		copies[0] = 1;
		state = NONE;
		lease = FREE;
		worker[0] = IDLE;
		worker[1] = IDLE
	};
	atomic {
		run consumer(0);
		run consumer(1);
		run others();
		run judge()
	}
}
