/* consumer.pml - from the work queue to the effect, as in consumer/ and dlx/. Each of two processes has a receiver, a
 * worker, a failure publisher and a key scheduler. Parking and replay are included.
 *
 * Every retry waits in message_deferred: in its key's list with on_retry "hold_key", and otherwise in a list of its
 * own. So a message from the broker is always on its first attempt.
 *
 * There are up to four messages of two keys. The publisher is ideal: messages come in order, and sometimes twice.
 * Messages are handled one by one. A batch equals several steps with no other thread in between; a failed batch is
 * split, down to single messages.
 *
 * A message on its first run may be claimed by the opening (consumer/transaction/opening.h), or in the ordinary way.
 * The code chooses by the handler's kind, by settings and by what the last messages met; the model tries each choice.
 *
 * README.md explains steps, hazards and the references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

#define MOST 5 /* messages 1 to 4 */
#define KEY(i) ((keys >> (i)) & 1)
#define LIST(i) (hold_key -> KEY(i) : (i) - 1) /* the list in which message i waits */
#define PREFETCH 2

/* --- what is given --------------------------------------------------------------------------- */

hidden byte messages;     /* count */
hidden byte consumers;
hidden byte keys;         /* bit i: the key of message i */
hidden byte max_attempts;
hidden byte hold_key;     /* on_retry: "hold_key"; 0: "pass" */
hidden byte killer;       /* this message ends the process of its handler, always */
hidden short hazards;
hidden byte mutation;
byte faults;              /* how many hazards may happen in total */
byte retries;             /* how often a handler may say RETRY */
byte replays;             /* how often a person may replay */

#define CRASH 1           /* a consumer is killed */
#define CUT 2             /* a channel closes; begun work continues */
#define TWICE 4           /* the publisher sends a message once more */
#define NO_CONFIRM 8      /* a confirm to the failure publisher is lost */
#define SLEEP 16          /* a lease expires while the key scheduler sleeps */
#define QUIT 32           /* replay is killed */
#define NO_CLAIM 64       /* an opening fails for another reason than a list, a DONE id or a recorded start */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;     /* the promises to check */
#define LOST 1
#define LATE 2
#define STUCK 4
#define DOUBLED 8
#define ENDLESS 16
#define NEEDLESS 32
hidden byte lost, late, stuck, doubled, endless, needless;

#define ACK_FIRST 1       /* acked before COMMIT */
#define CLAIM_APART 2     /* the inbox row has a transaction of its own */
#define NO_INBOX 3
#define LADDER_ACK_FIRST 4 /* acked before the parking queue has confirmed */
#define OLD_OUTCOME 5     /* an outcome of an earlier channel acks on this one */
#define COMPETING 6       /* no single active consumer */
#define START_UNRECORDED 7    /* the start of an isolated message is not recorded */
#define REPLAY_ACK_FIRST 8 /* the parked copy is acked before the replay's confirm */
#define LIST_UNLOCKED 9       /* a worker appends to a list that may have ended */
#define NO_LIST 10        /* RETRY holds its own message only */
#define UNPARKED 11       /* a held message is removed before parking has confirmed */
#define COPY_UNSEEN 12    /* a held message is removed although a replayed copy came */
#define HOLD_ACK_FIRST 13 /* acked before its row in message_deferred has committed */
#define REMOVED_FIRST 14  /* a held message is removed before its handler has committed */
#define RUNS_UNCLAIMED 15 /* the handler's statements run although the opening's claim has failed */
#define VERDICT_COUNTS 16 /* the RETRY after a failed opening counts */
#define FAILED_IS_DONE 17 /* a failed opening is taken for a duplicate */
#define NO_GUARD 18       /* the question about the list is left to an opening that has no guard */
#define GUARD_PASSED 19   /* after a failed guard the message takes the ordinary claim at once */
#define PLACE_LOST 20     /* after a failed guard the message goes to the end of the worker queue */
#define ANSWER_OUTLASTS 21 /* the answer "no lists" is still used after a message that was not committed */
#define HELD_RUNS_UNCLAIMED 22 /* as RUNS_UNCLAIMED, for a message of the key scheduler */

/* --- the broker ------------------------------------------------------------------------------ */

chan fresh = [6] of { byte };                    /* message */
chan redelivered = [6] of { byte, byte };        /* also the count; these go before fresh */
chan unacked[2] = [PREFETCH] of { byte, byte };
bit open[2];
byte served;                                     /* the consumer; 2: none */
chan parked = [8] of { byte };
byte sent;

/* --- the database ---------------------------------------------------------------------------- */

byte done;                /* message_inbox: DONE, a bit each */
byte starts[MOST];        /* recorded starts of unfinished messages */
chan list[4] = [4] of { byte }; /* message_deferred: each list's messages in their order */
#define DEFERRED_ROWS (len(list[0]) + len(list[1]) + len(list[2]) + len(list[3]))
mtype = { NEVER, DUE, LEASED };
mtype time[MOST];         /* next_attempt_at, which always comes in the end */
byte tries[MOST];         /* attempts */
byte taken[MOST];         /* starts */
byte copies[MOST];        /* copies */

/* --- a consumer ------------------------------------------------------------------------------ */

chan worker_queue[2] = [4] of { byte, byte };      /* not begun: message, redeliveries */
chan failures[2] = [4] of { byte, bit };           /* to be parked: message, channel gone */
chan ended[2] = [4] of { byte, bit };              /* to be acked: message, channel gone */

mtype = { IDLE, CHECK_KEY, BEHIND, GUARDED, START, RUN, CLAIMED, FAILED, BEGIN, PARK, SETTLE };
mtype worker[2];
byte at[2];                                        /* the worker's message */
bit again[2], gone[2];                             /* isolated; channel gone */
bit first_run[2];                                  /* it is not redelivered, and no opening of it has failed */
byte unheld[2];                                    /* how many messages, from this one on, share "no lists" */

/* The key scheduler and its worker, which run a batch of one or two messages of a list. */
#define IN(c, j) ((c) * 2 + (j))
mtype = { UNTOUCHED, OVER, LATER };
mtype scheduler[2];
bit now[2];                                        /* the running message of the batch */
byte batch_of[4];
bit there[4];                                      /* the message's row still exists */
bit isolated[4];                                    /* a process died with the message */
byte had_copies[4];                                /* copies when the message was taken */
mtype outcome[4];

/* --- effects --------------------------------------------------------------------------------- */

byte effects, reversed, repeated;                  /* bits */
byte shown;                                        /* was parked: visible, and order is not promised */
byte deaths;                                       /* by the killer */
byte refusals[MOST];                               /* how often the handler has said RETRY */
hidden byte n, m, x, y, p, q;                      /* scratch of a step */

inline effect(i)
{
	if
	:: effects & (1 << i) -> repeated = repeated | (1 << i)
	:: else
	fi;
	n = i + 1;
	do
	:: n <= messages ->
		if
		:: KEY(n) == KEY(i) && (effects & (1 << n)) && !(effects & (1 << i)) -> reversed = reversed | (1 << i)
		:: else
		fi;
		n++
	:: else -> break
	od;
	effects = effects | (1 << i);
	printf("  effect of message %d\n", i)
}

/* --- the broker ------------------------------------------------------------------------------ */

#define TAKES(c) ((c) < 2 && len(unacked[c]) < PREFETCH)

/* A quorum queue delivers all it can within the command that made a message or a prefetch slot available. Redelivered
 * messages go first. */
inline deliver()
{
	do
	:: TAKES(served) && len(redelivered) > 0 ->
		redelivered?x,p;
		unacked[served]!x,p;
		worker_queue[served]!x,p
	:: TAKES(served) && len(redelivered) == 0 && len(fresh) > 0 ->
		fresh?x;
		unacked[served]!x,0;
		worker_queue[served]!x,0;
		served = (mutation == COMPETING && TAKES(1 - served) && open[1 - served] -> 1 - served : served)
	:: !TAKES(served) && mutation == COMPETING && served < 2 && open[1 - served] && TAKES(1 - served) &&
		len(redelivered) + len(fresh) > 0 -> served = 1 - served
	:: !(TAKES(served) && len(redelivered) + len(fresh) > 0) &&
		!(!TAKES(served) && mutation == COMPETING && served < 2 && open[1 - served] && TAKES(1 - served) &&
		len(redelivered) + len(fresh) > 0) -> break
	od;
	x = 0
}

/* consumer/receive/channel.c:relmq__channel_lost, consumer/worker/loop.c:drop_stale: messages that were not begun
 * are dropped. Begun messages continue, but their outcomes ack nothing
 * (consumer/receive/handover.c:relmq__receiver_collect). */
inline lose_channel(c)
{
	open[c] = 0;
	do
	:: len(unacked[c]) > 0 -> unacked[c]?x,p; redelivered!x,(p < 2 -> p + 1 : 2)
	:: len(unacked[c]) == 0 -> break
	od;
	do
	:: len(worker_queue[c]) > 0 -> worker_queue[c]?x,p
	:: len(worker_queue[c]) == 0 -> break
	od;
	m = len(failures[c]);
	do
	:: m > 0 -> failures[c]?x,p; failures[c]!x,1; m--
	:: m == 0 -> break
	od;
	m = len(ended[c]);
	do
	:: m > 0 && mutation == OLD_OUTCOME -> ended[c]?x,p; ended[c]!x,1; m--
	:: m > 0 && mutation != OLD_OUTCOME -> ended[c]?x,p; m--
	:: m == 0 -> break
	od;
	gone[c] = worker[c] != IDLE;
	unheld[c] = 0;
	served = (served != c -> served : (open[1 - c] -> 1 - c : 2));
	deliver()
}

/* kill -9 */
inline die(c)
{
	worker[c] = IDLE;
	lose_channel(c);
	do
	:: len(failures[c]) > 0 -> failures[c]?x,p
	:: len(failures[c]) == 0 -> break
	od;
	do
	:: len(ended[c]) > 0 -> ended[c]?x,p
	:: len(ended[c]) == 0 -> break
	od;
	at[c] = 0;
	again[c] = 0;
	first_run[c] = 0;
	if
	:: there[IN(c, 0)] && time[batch_of[IN(c, 0)]] == LEASED -> time[batch_of[IN(c, 0)]] = DUE
	:: else
	fi;
	forget_series(c)
}

/* A message kills each process that runs the message. The count of starts begins again after RETRY, and when a worker
 * has a copy from a closed channel. So there are several rounds, but their number is bounded. */
inline kill_by(c, i)
{
	printf("consumer %d: is ended by message %d\n", c, i);
	deaths++;
	endless = deaths > 8 * (max_attempts + 1);
	assert(!endless || !(promises & ENDLESS));
	die(c)
}

/* --- what a worker does ---------------------------------------------------------------------- */

/* consumer/worker/outcome.c:relmq__outcomes_pass, consumer/receive/handover.c:relmq__receiver_collect */
inline finish(c)
{
	if
	:: !gone[c] || mutation == OLD_OUTCOME -> ended[c]!at[c],gone[c]
	:: else
	fi;
	rest(c)
}

/* consumer/worker/lists.c:is_known_unheld: a message that leaves uncommitted may have begun a list */
inline rest(c)
{
	unheld[c] = (mutation == ANSWER_OUTLASTS && unheld[c] > 0 -> unheld[c] - 1 : 0);
	worker[c] = IDLE;
	at[c] = 0;
	again[c] = 0;
	first_run[c] = 0;
	gone[c] = 0
}

inline to_failures(c)
{
	failures[c]!at[c],gone[c];
	if
	:: mutation == LADDER_ACK_FIRST -> finish(c)
	:: else -> rest(c)
	fi
}

/* consumer/inbox/inbox.c:relmq__inbox_record_start */
inline record_start(i)
{
	starts[i] = starts[i] + (mutation != START_UNRECORDED);
	printf("consumer: start %d of message %d is recorded\n", starts[i], i)
}

/* consumer/admission/deferred.c:insert. A copy of a message that already has a row is only counted. */
inline hold(i, when, had)
{
	if
	:: time[i] == 0 ->
		list[LIST(i)]!i;
		time[i] = when;
		tries[i] = had;
		printf("consumer: message %d is held\n", i)
	:: else -> copies[i]++; printf("consumer: message %d is held already\n", i)
	fi
}

#define DONE(i) ((done & (1 << (i))) && mutation != NO_INBOX)

/* consumer/transaction/transaction.c:end_single: effect and inbox row in one transaction */
inline commit(i)
{
	effect(i);
	done = done | (1 << i);
	starts[i] = 0
}

/* consumer/worker/outcome.c:relmq__outcomes_pass: after a commit, the next messages still share "no lists" */
inline commit_and_finish(c)
{
	commit(at[c]);
	n = (unheld[c] > 0 -> unheld[c] - 1 : 0);
	finish(c);
	unheld[c] = n
}

inline says_retry(i)
{
	retries--;
	refusals[i]++
}

/* RETRY parks a message only if its handler has really failed in each attempt. */
inline check_attempts(i)
{
	needless = refusals[i] < max_attempts;
	assert(!needless || !(promises & NEEDLESS))
}

/* consumer/worker/lists.c:relmq__lists_end_run: if no key has a list, the messages that are in the worker now share
 * that answer. */
inline note_lists(c)
{
	unheld[c] = (DEFERRED_ROWS == 0 && !gone[c] -> 1 + len(worker_queue[c]) : 0)
}

/* --- the opening ----------------------------------------------------------------------------- */

/* The opening's plain INSERT fails on any row of the id, also on one that only records starts. */
#define HAS_ROW(i) (DONE(i) || starts[i] > 0)

/* consumer/transaction/transaction.c:relmq__transaction_has_opening. After a guard, no other way is left. */
#define OPENS(c) (worker[c] == GUARDED || worker[c] == START && first_run[c])
#define SCHEDULER_OPENS(c) (scheduler[c] == START && !isolated[IN(c, now[c])])

/* The message keeps its place in the worker queue, unless its channel is gone (consumer/worker/loop.c:drop_stale).
 * There it counts as redelivered once, which has the same meaning as claims_first: no opening, and not isolated. */
inline back_to_queue(c)
{
	printf("consumer %d: message %d goes back to the worker queue\n", c, at[c]);
	if
	:: !gone[c] ->
		m = (mutation == PLACE_LOST -> 0 : len(worker_queue[c]));
		worker_queue[c]!at[c],1;
		do
		:: m > 0 -> worker_queue[c]?x,p; worker_queue[c]!x,p; m--
		:: m == 0 -> break
		od
	:: else
	fi;
	rest(c)
}

/* consumer/transaction/opening.c:relmq__opening_read, consumer/transaction/transaction.c:undo_opening: the transaction
 * is rolled back, and the verdict is void. The worker does not look at which statement has failed. So if it has sent
 * a guard, it asks for the list first (consumer/transaction/transaction.c:run_with_opening). */
inline undo_opening(c, has_guard)
{
	first_run[c] = 0;
	if
	:: mutation == VERDICT_COUNTS -> worker[c] = FAILED
	:: mutation == FAILED_IS_DONE -> finish(c)
	:: else ->
		if
		:: has_guard && mutation != GUARD_PASSED -> back_to_queue(c)
		:: else -> worker[c] = START
		fi
	fi
}

/* --- what a scheduler does ------------------------------------------------------------------- */

#define IS_DUE(i, key) (LIST(i) == key && time[i] == DUE)
#define ANY_DUE(key) (IS_DUE(1, key) || IS_DUE(2, key) || IS_DUE(3, key) || IS_DUE(4, key))

inline forget_series(c)
{
	scheduler[c] = IDLE;
	now[c] = 0;
	m = 0;
	do
	:: m < 2 ->
		batch_of[IN(c, m)] = 0;
		there[IN(c, m)] = 0;
		isolated[IN(c, m)] = 0;
		had_copies[IN(c, m)] = 0;
		outcome[IN(c, m)] = 0;
		m++
	:: else -> break
	od;
	m = 0
}

inline put_into_series(c, j, i)
{
	batch_of[IN(c, j)] = i;
	there[IN(c, j)] = 1;
	isolated[IN(c, j)] = taken[i] > 0;
	had_copies[IN(c, j)] = copies[i];
	outcome[IN(c, j)] = UNTOUCHED;
	taken[i] = 1
}

/* x: the first row of the list, y: the one behind it */
inline read_list(key)
{
	x = 0;
	y = 0;
	m = len(list[key]);
	do
	:: m > 0 ->
		list[key]?p;
		list[key]!p;
		y = (x != 0 && y == 0 -> p : y);
		x = (x == 0 -> p : x);
		m--
	:: m == 0 -> break
	od
}

/* consumer/held_keys/deferred_keys.c:lease: a list is taken from its first row or not at all. A message that has failed
 * before runs by itself (consumer/held_keys/deferred_keys_choose.c:choose). Later rows have no due time
 * (consumer/held_keys/deferred_keys_choose.c:clear_misplaced_due_times). */
inline take(c, key)
{
	read_list(key);
	if
	:: time[x] != LEASED ->
		scheduler[c] = START;
		put_into_series(c, 0, x);
		time[x] = LEASED;
		printf("scheduler %d: takes message %d\n", c, x);
		if
		:: y != 0 && tries[x] == 0 -> put_into_series(c, 1, y); printf("scheduler %d: and message %d\n", c, y)
		:: else
		fi
	:: else
	fi;
	n = 1;
	do
	:: n <= messages ->
		time[n] = (n != x && IS_DUE(n, key) -> NEVER : time[n]);
		n++
	:: else -> break
	od;
	x = 0;
	y = 0
}

#define CURRENT(c) batch_of[IN(c, now[c])]

/* consumer/delivery/delivery.c:relmq__delivery_stale: after a failed message, no later message of the batch begins */
inline goes_on(c, how)
{
	outcome[IN(c, now[c])] = how;
	if
	:: how == OVER && scheduler[c] != PARK && now[c] == 0 && batch_of[IN(c, 1)] != 0 -> now[c] = 1; scheduler[c] = START
	:: else -> scheduler[c] = SETTLE
	fi
}

/* consumer/held_keys/deferred_keys_settle.c:name_rows */
inline remove(i)
{
	list[LIST(i)]??eval(i);
	time[i] = 0;
	tries[i] = 0;
	taken[i] = 0;
	copies[i] = 0;
	m = 0;
	do
	:: m < 4 ->
		there[m] = there[m] && batch_of[m] != i;
		m++
	:: else -> break
	od;
	m = 0;
	printf("scheduler: message %d leaves the list\n", i)
}

/* consumer/held_keys/deferred_keys_settle.c:relmq__deferred_keys_settle, one transaction. A finished message leaves the
 * list, unless a new copy came and was acked because this row exists
 * (consumer/held_keys/deferred_keys_settle.c:remove_gone). A message with RETRY is postponed
 * (consumer/held_keys/deferred_keys_settle.c:postpone_rows). If none is postponed, the next message is due
 * (consumer/held_keys/deferred_keys_settle.c:make_next_rows_due). */
inline settle(c)
{
	p = LIST(batch_of[IN(c, 0)]);
	q = 0;
	n = 0;
	do
	:: n < 2 ->
		x = batch_of[IN(c, n)];
		if
		:: x != 0 && outcome[IN(c, n)] == LATER -> q = 1
		:: else
		fi;
		if
		:: x != 0 && there[IN(c, n)] && outcome[IN(c, n)] == OVER &&
			(copies[x] == had_copies[IN(c, n)] || mutation == COPY_UNSEEN) -> remove(x)
		:: x != 0 && there[IN(c, n)] && outcome[IN(c, n)] == OVER &&
			!(copies[x] == had_copies[IN(c, n)] || mutation == COPY_UNSEEN) ->
			tries[x] = 0;
			time[x] = (time[x] == NEVER -> NEVER : DUE);
			printf("scheduler: message %d came again, and stays\n", x)
		:: x != 0 && there[IN(c, n)] && outcome[IN(c, n)] == LATER ->
			tries[x]++;
			time[x] = DUE;
			taken[x] = 0
		:: x != 0 && there[IN(c, n)] && outcome[IN(c, n)] == UNTOUCHED -> taken[x] = 0
		:: else
		fi;
		n++
	:: else -> break
	od;
	if
	:: q == 0 && len(list[p]) > 0 -> list[p]?<x>; time[x] = DUE
	:: !(q == 0 && len(list[p]) > 0)
	fi;
	x = 0;
	forget_series(c)
}

/* dlx/ladder/ladder.c:relmq__ladder_to_parking */
inline park(i)
{
	parked!i;
	shown = shown | (1 << i);
	printf("parking: message %d\n", i)
}

proctype consumer(byte c)
{
	byte i;
	bit stale;
end:
	do
	/* consumer/receive/channel.c:relmq__channel_may_open, consumer/receive/channel.c:open_all */
	:: d_step { !open[c] && (worker[c] != IDLE) + len(failures[c]) + len(ended[c]) <= PREFETCH ->
		open[c] = 1;
		served = (served == 2 -> c : served);
		deliver() }

	/* consumer/worker/worker_queue.c:relmq__worker_queue_pick. A message redelivered once may only have been near a
	 * crash; a message redelivered twice has its starts recorded. */
	:: d_step { worker[c] == IDLE && len(worker_queue[c]) > 0 && len(ended[c]) + len(failures[c]) < 4 ->
		worker_queue[c]?i,p;
		at[c] = i;
		again[c] = p > 1;
		first_run[c] = p == 0;
		worker[c] = (hold_key && mutation != NO_LIST -> CHECK_KEY : START);
		printf("consumer %d: has message %d\n", c, i);
		if
		:: mutation == ACK_FIRST -> ended[c]!i,0; gone[c] = 1
		:: else
		fi;
		i = 0;
		stale = 0 }
	/* consumer/admission/deferred.c:find_held, consumer/admission/deferred.c:leave_out_known */
	:: d_step { worker[c] == CHECK_KEY ->
		note_lists(c);
		if
		:: len(list[KEY(at[c])]) == 0 -> worker[c] = START
		:: len(list[KEY(at[c])]) > 0 && !DONE(at[c]) -> worker[c] = BEHIND
		:: len(list[KEY(at[c])]) > 0 && DONE(at[c]) -> finish(c)
		fi }
	/* consumer/worker/lists.c:relmq__lists_join, consumer/worker/lists.c:is_known_unheld */
	:: d_step { worker[c] == CHECK_KEY && unheld[c] > 0 ->
		printf("consumer %d: knows of no list for message %d\n", c, at[c]);
		worker[c] = START }
	/* consumer/admission/deferred.c:append: the list cannot end before this has committed
	 * (consumer/admission/deferred.c:hold_lists) */
	:: d_step { worker[c] == BEHIND ->
		if
		:: len(list[KEY(at[c])]) > 0 || mutation == LIST_UNLOCKED -> hold(at[c], NEVER, 0); finish(c)
		:: !(len(list[KEY(at[c])]) > 0 || mutation == LIST_UNLOCKED) -> worker[c] = START
		fi }

	/* consumer/worker/lists.c:can_ask_in_opening, consumer/admission/deferred.c:relmq__deferred_build_guard. The
	 * guard locks nothing and comes before the transaction, so a list may begin before the claim. */
	:: d_step { worker[c] == CHECK_KEY && first_run[c] ->
		note_lists(c);
		if
		:: len(list[KEY(at[c])]) == 0 || mutation == NO_GUARD -> worker[c] = GUARDED
		:: !(len(list[KEY(at[c])]) == 0 || mutation == NO_GUARD) ->
			printf("consumer %d: the guard of message %d fails\n", c, at[c]);
			undo_opening(c, true)
		fi }
	/* consumer/transaction/opening.c:relmq__opening_add, consumer/handlers/sql/batch.c:relmq__sql_batch_begin,
	 * consumer/handlers/sql/steps.c:relmq__sql_batch_flush. The claim locks the id, so it is one step with the
	 * handler's statements and with the COMMIT or ROLLBACK. */
	:: d_step { OPENS(c) && !HAS_ROW(at[c]) ->
		printf("consumer %d: its opening claims message %d\n", c, at[c]);
		if
		:: at[c] == killer -> kill_by(c, killer)
		:: else -> commit_and_finish(c)
		fi }
	:: d_step { OPENS(c) && !HAS_ROW(at[c]) && retries > 0 ->
		says_retry(at[c]);
		printf("consumer %d: its opening claims message %d, which says RETRY\n", c, at[c]);
		first_run[c] = 0;
		worker[c] = FAILED }
	/* The server stops at the claim, and runs none of the handler's statements. */
	:: d_step { OPENS(c) && HAS_ROW(at[c]) ->
		printf("consumer %d: the opening of message %d meets a row\n", c, at[c]);
		if
		:: mutation == RUNS_UNCLAIMED -> commit_and_finish(c)
		:: else -> undo_opening(c, (worker[c] == GUARDED))
		fi }
	/* The id has a row whose starts were reset, or the handler refuses the message before it sends anything. */
	:: d_step { MAY(NO_CLAIM) && OPENS(c) ->
		faults--;
		printf("consumer %d: the opening of message %d fails\n", c, at[c]);
		undo_opening(c, (worker[c] == GUARDED)) }
	/* The claim waits too long for a lock, or the session is lost: without a guard too, a later turn runs the
	 * message (consumer/transaction/transaction.c:undo_opening). It may still share "no lists" then. */
	:: d_step { MAY(NO_CLAIM) && OPENS(c) && worker[c] == START ->
		faults--;
		printf("consumer %d: the database fails in the opening of message %d\n", c, at[c]);
		n = unheld[c];
		back_to_queue(c);
		unheld[c] = n }

	/* consumer/transaction/transaction.c:relmq__transaction_count_start,
	 * consumer/transaction/transaction.c:claim_single */
	:: d_step { worker[c] == START ->
		first_run[c] = 0;
		if
		:: !again[c] -> starts[at[c]] = 0; worker[c] = RUN
		:: again[c] && DONE(at[c]) -> finish(c)
		:: again[c] && !DONE(at[c]) ->
			record_start(at[c]);
			if
			:: starts[at[c]] > max_attempts -> to_failures(c)
			:: else -> worker[c] = RUN
			fi
		fi }
	/* consumer/transaction/transaction.c:claim_and_run. A worker that asks for a claimed id waits for the claiming
	 * transaction. */
	:: d_step { worker[c] == RUN && at[c] != killer ->
		if
		:: DONE(at[c]) -> finish(c)
		:: !DONE(at[c]) && mutation == CLAIM_APART -> done = done | (1 << at[c]); worker[c] = CLAIMED
		:: !DONE(at[c]) && mutation != CLAIM_APART -> commit_and_finish(c)
		fi }
	:: d_step { worker[c] == CLAIMED -> effect(at[c]); finish(c) }
	:: d_step { worker[c] == RUN && at[c] == killer && !DONE(at[c]) -> kill_by(c, killer) }
	:: d_step { worker[c] == RUN && retries > 0 && !DONE(at[c]) ->
		says_retry(at[c]);
		printf("consumer %d: message %d says RETRY\n", c, at[c]);
		worker[c] = FAILED }
	/* consumer/worker/outcome.c:note_failure, consumer/queue/work_queue.c:relmq__work_queue_delay_ms,
	 * consumer/admission/deferred.c:relmq__deferred_begin. A message that is too large for message_deferred is
	 * parked like one that has a single attempt. */
	:: d_step { worker[c] == FAILED ->
		if
		:: max_attempts == 1 -> check_attempts(at[c]); to_failures(c)
		:: max_attempts > 1 && (gone[c] || DONE(at[c])) -> finish(c)
		:: max_attempts > 1 && !gone[c] && !DONE(at[c]) ->
			worker[c] = BEGIN;
			if
			:: mutation == HOLD_ACK_FIRST -> ended[c]!at[c],0; gone[c] = 1
			:: else
			fi
		fi }
	/* The row commits before the delivery is acked. */
	:: d_step { worker[c] == BEGIN -> hold(at[c], DUE, 1); finish(c) }

	/* consumer/failure/failure_publisher.c:publish, consumer/failure/failure_publisher.c:on_outcome */
	:: d_step { len(failures[c]) > 0 ->
		failures[c]?i,stale;
		park(i);
		if
		:: !stale && mutation != LADDER_ACK_FIRST -> ended[c]!i,0
		:: else
		fi;
		i = 0;
		stale = 0 }
	/* The message is sent again: common/mq/sender.c:finish_in_flight,
	 * consumer/failure/failure_publisher.c:put_back */
	:: d_step { MAY(NO_CONFIRM) && len(failures[c]) > 0 ->
		faults--;
		failures[c]?<i,stale>;
		park(i);
		i = 0;
		stale = 0 }
	/* consumer/failure/failure_publisher.c:drop_stale */
	:: d_step { len(failures[c]) > 0 && failures[c]?[_,1] && mutation != LADDER_ACK_FIRST ->
		failures[c]?i,stale;
		i = 0;
		stale = 0 }

	/* consumer/receive/channel.c:relmq__channel_send_acks. Tags begin at 1 on every channel, so an old tag names
	 * another message on the new channel. */
	:: d_step { len(ended[c]) > 0 ->
		ended[c]?i,stale;
		if
		:: !stale && unacked[c]??[eval(i),_] -> unacked[c]??eval(i),_; deliver()
		:: !stale && !(unacked[c]??[eval(i),_]) -> assert(mutation == OLD_OUTCOME)
		:: stale && len(unacked[c]) > 0 ->
			m = len(unacked[c]) - 1;
			do
			:: m > 0 -> unacked[c]?x,p; unacked[c]!x,p; m--
			:: m == 0 -> break
			od;
			unacked[c]?x,p;
			printf("consumer %d: its old outcome acks message %d\n", c, x);
			deliver()
		:: stale && len(unacked[c]) == 0
		fi;
		i = 0;
		stale = 0 }

	/* consumer/held_keys/scheduler_scan.c:take_due */
	:: d_step { scheduler[c] == IDLE && ANY_DUE(0) -> take(c, 0) }
	:: d_step { scheduler[c] == IDLE && ANY_DUE(1) -> take(c, 1) }
	:: d_step { scheduler[c] == IDLE && ANY_DUE(2) -> take(c, 2) }
	:: d_step { scheduler[c] == IDLE && ANY_DUE(3) -> take(c, 3) }
	/* consumer/transaction/transaction.c:run_with_opening. The opening of a held message has no guard
	 * (consumer/admission/deferred.c:relmq__deferred_may_follow). Its RETRY, and its kill, end in the same state
	 * as after the ordinary claim below. */
	:: d_step { SCHEDULER_OPENS(c) && !HAS_ROW(CURRENT(c)) && CURRENT(c) != killer ->
		printf("scheduler %d: its opening claims message %d\n", c, CURRENT(c));
		commit(CURRENT(c));
		goes_on(c, OVER) }
	:: d_step { SCHEDULER_OPENS(c) && HAS_ROW(CURRENT(c)) ->
		printf("scheduler %d: the opening of message %d meets a row\n", c, CURRENT(c));
		if
		:: mutation == HELD_RUNS_UNCLAIMED -> commit(CURRENT(c)); goes_on(c, OVER)
		:: else -> starts[CURRENT(c)] = 0; scheduler[c] = RUN
		fi }
	/* consumer/transaction/transaction.c:relmq__transaction_count_start,
	 * consumer/transaction/transaction.c:claim_single */
	:: d_step { scheduler[c] == START ->
		if
		:: mutation == REMOVED_FIRST && there[IN(c, now[c])] -> remove(CURRENT(c))
		:: else
		fi;
		if
		:: !isolated[IN(c, now[c])] -> starts[CURRENT(c)] = 0; scheduler[c] = RUN
		:: isolated[IN(c, now[c])] && DONE(CURRENT(c)) -> goes_on(c, OVER)
		:: isolated[IN(c, now[c])] && !DONE(CURRENT(c)) ->
			record_start(CURRENT(c));
			scheduler[c] = (starts[CURRENT(c)] > max_attempts -> PARK : RUN)
		fi }
	/* consumer/transaction/transaction.c:claim_and_run */
	:: d_step { scheduler[c] == RUN && CURRENT(c) != killer ->
		if
		:: !DONE(CURRENT(c)) -> commit(CURRENT(c))
		:: else
		fi;
		goes_on(c, OVER) }
	:: d_step { scheduler[c] == RUN && CURRENT(c) == killer ->
		if
		:: DONE(CURRENT(c)) -> goes_on(c, OVER)
		:: !DONE(CURRENT(c)) -> kill_by(c, killer)
		fi }
	:: d_step { scheduler[c] == RUN && retries > 0 && !DONE(CURRENT(c)) ->
		says_retry(CURRENT(c));
		printf("scheduler %d: message %d says RETRY\n", c, CURRENT(c));
		if
		:: tries[CURRENT(c)] + 1 >= max_attempts ->
			check_attempts(CURRENT(c));
			scheduler[c] = PARK;
			if
			:: mutation == UNPARKED && there[IN(c, now[c])] -> remove(CURRENT(c))
			:: else
			fi
		:: else -> goes_on(c, LATER)
		fi }
	/* consumer/failure/failure_publisher.c:publish */
	:: d_step { scheduler[c] == PARK -> park(CURRENT(c)); goes_on(c, OVER) }
	:: d_step { MAY(NO_CONFIRM) && scheduler[c] == PARK -> faults--; park(CURRENT(c)) }
	/* consumer/held_keys/scheduler_batches.c:settle_group */
	:: d_step { scheduler[c] == SETTLE -> settle(c) }
	/* consumer/held_keys/scheduler_batches.c:relmq__scheduler_renew ran too late */
	:: d_step { MAY(SLEEP) && scheduler[c] != IDLE && there[IN(c, 0)] && time[batch_of[IN(c, 0)]] == LEASED ->
		faults--;
		time[batch_of[IN(c, 0)]] = DUE;
		printf("scheduler %d: sleeps, and its lease runs out\n", c) }

	:: d_step { MAY(CRASH) && (worker[c] != IDLE || scheduler[c] != IDLE || len(unacked[c]) > 0) ->
		faults--;
		printf("consumer %d: is killed\n", c);
		die(c) }
	:: d_step { MAY(CUT) && len(unacked[c]) > 0 ->
		faults--;
		printf("consumer %d: its channel ends\n", c);
		lose_channel(c) }
	od
}

/* --- replay ---------------------------------------------------------------------------------- */

/* dlx/parking/walk.c:replay */
proctype replay()
{
	byte i;
	bit in_flight;
end:
	do
	/* dlx/parking/resend.c:publish */
	:: d_step { replays > 0 && !in_flight && len(parked) > 0 ->
		replays--;
		in_flight = 1;
		if
		:: mutation == REPLAY_ACK_FIRST -> parked?i
		:: mutation != REPLAY_ACK_FIRST -> parked?<i>; fresh!i; deliver(); i = 0
		fi }
	/* dlx/parking/resend.c:on_outcome, dlx/parking/walk.c:on_arrived */
	:: d_step { in_flight ->
		in_flight = 0;
		if
		:: mutation == REPLAY_ACK_FIRST -> fresh!i; deliver()
		:: mutation != REPLAY_ACK_FIRST -> parked?i
		fi;
		i = 0 }
	:: d_step { MAY(QUIT) && in_flight -> faults--; in_flight = 0; i = 0; printf("replay is killed\n") }
	od
}

/* --- the publisher --------------------------------------------------------------------------- */

proctype publisher()
{
end:
	do
	:: d_step { sent < messages -> sent++; fresh!sent; printf("queue: message %d\n", sent); deliver() }
	:: d_step { MAY(TWICE) && sent > 0 -> faults--; fresh!sent; printf("queue: message %d again\n", sent); deliver() }
	:: d_step { MAY(TWICE) && sent > 1 -> faults--; fresh!1; printf("queue: message 1 again\n"); deliver() }
	od
}

/* --- the promises ---------------------------------------------------------------------------- */

/* Checks the promises when no step is possible any more. */
proctype judge()
{
	byte i;
end:
	atomic { timeout ->
		/* nothing waits for ever */
		stuck = len(fresh) + len(redelivered) + len(unacked[0]) + len(unacked[1]) + DEFERRED_ROWS > 0 ||
			sent < messages;
		assert(!stuck || !(promises & STUCK));
		i = 1;
		do
		:: i <= messages ->
			/* each has had its effect, or is parked, ... */
			lost = !(effects & (1 << i)) && !(parked??[eval(i)]);
			assert(!lost || !(promises & LOST));
			/* ... once, ... */
			doubled = (repeated & (1 << i)) != 0;
			assert(!doubled || !(promises & DOUBLED));
			/* ... in the order of its key, or was parked */
			late = (reversed & (1 << i)) && !(shown & (1 << i));
			assert(!late || !(promises & LATE));
			i++
		:: else -> break
		od }
}

init {
	d_step {
		c_code {
			messages = given("ROWS");
			consumers = given("CONSUMERS");
			keys = given("KEYS");
			max_attempts = given("MAX_ATTEMPTS");
			hold_key = given("HOLD_KEY");
			killer = given("KILLER");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
			now.retries = given("RETRIES");
			now.replays = given("REPLAYS");
		};
		assert(messages > 0);
		worker[0] = IDLE;
		worker[1] = IDLE;
		scheduler[0] = IDLE;
		scheduler[1] = IDLE;
		served = 2
	};
	atomic {
		run publisher();
		run consumer(0);
		if
		:: consumers > 1 -> run consumer(1)
		:: else
		fi;
		run replay();
		run judge()
	}
}
