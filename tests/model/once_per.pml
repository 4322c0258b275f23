/* once_per.pml - messages with different ids compete for one step of one entity, as in consumer/inbox/once_per.c.
 *
 * There are up to three messages, their copies, and two workers in two processes. A worker calls a service that claims
 * each call's idempotency key, or runs its handler in a transaction. A deploy may change which, and may add or remove
 * once_per. README.md explains steps, hazards and the references to functions.
 *
 * The code compares epochs and the times of rows only for equality. So the model has no such numbers: each worker has a
 * bit for each, which says that the value is still the one that the worker knows. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

/* --- what is given --------------------------------------------------------------------------- */

hidden byte messages;
hidden byte first, later; /* the consumer before and after the deploy */
hidden byte repeats_refusals; /* the service answers a key that it has rejected with that rejection again */
hidden short hazards;
hidden byte mutation;
byte faults;              /* how many hazards may happen in total */
byte replays;             /* how often the operator may replay a parked message */

#define CALLS 1           /* an external handler, with once_per */
#define CALLS_PLAIN 2     /* the same without once_per */
#define CALLS_RELEASED 3  /* an external handler in a consumer of 0.6.0 */
#define SQL 4             /* a handler in a transaction, with once_per */
#define SQL_PLAIN 5       /* the same without once_per */

#define CRASH 1           /* a consumer is killed */
#define TWICE 2           /* a message comes once more, with the same id */
#define SLEEP 4           /* a lease runs out while its owner sleeps */
#define NO_ANSWER 8       /* the service or the database commits, and its answer is lost */
#define REFUSAL 16        /* the handler rejects the message */
#define FAILURE 32        /* the handler fails without an effect */
#define SLOW 64           /* a call times out, and the service commits it at any later moment */
#define UNSTARTED 128     /* a claimed message is given back before its call */
#define MIXED 256         /* one worker is deployed or rolled back, while the other runs on */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;     /* the promises to check */
#define LOST 1            /* a message is acked as done or as a duplicate only after the step has had its effect */
#define STUCK 2           /* nothing waits for ever */
#define DOUBLED 4         /* the step has one effect, and the `emit` of the service's answer is written once */
#define REPEATED 8        /* no message has two effects */
#define NEEDLESS 16       /* no message gets the rejection of another one */
hidden byte lost, stuck, doubled, repeated, needless;

#define KEY_IS_HASH 1     /* the idempotency key is a hash of entity and step */
#define OWN_KEY 2         /* a message that takes a step over sends its own id */
#define KEY_NOT_STORED 3  /* a key that was taken over is not stored in message_inbox */
#define ANY_ROW_REPLACED 4    /* the replacing DELETE does not compare the row's time */
#define CLAIMS_APART 5    /* the step's row commits before the id is claimed */
#define LEASE_PASSED 6    /* a step is taken from a holder whose lease runs */
#define LEASE_NOT_ENDED 7 /* a lease that has run out is passed, and not ended under a new epoch */
#define ROW_IS_DONE 8     /* a step counts as done if its holder has no lease */
#define HOLDER_AWAITED 9  /* a message waits until the holder is done */
#define FAILURE_UNCLAIMS 10   /* the row is deleted after any failure */
#define ANY_REFUSAL_UNCLAIMS 11   /* the row is also deleted if the rejected call was not the step's first */
#define UNCLAIM_UNFENCED 12   /* the row is deleted whatever the holder's epoch is */
#define ROW_KEPT 13       /* the row stays after a rejected first call */
#define SERVICE_UNASKED 14    /* a transaction does not look for the service's claim under the step's key */
#define ID_GIVEN_UP 15    /* a message that may have been called with its own id takes the step's key */
#define ID_KEPT 16        /* a message keeps its id as the key, although its first claim has had no effect */
#define STORED_KEY_UNASKED 17 /* a transaction asks the service under the id, and not under the stored key */
#define LIMIT 18          /* no rule is left out: the check shows a known limit */

/* --- the broker and the tables --------------------------------------------------------------- */

/* Messages have the ids 1 to 3. An idempotency key is such an id, or HASH. 0 stands for none, and for NULL. */
#define HASH 4
#define EITHER(value, otherwise) ((value) != 0 -> (value) : (otherwise))

byte copies[4];           /* in the queue, or waiting for a retry; they come in any order */
byte parked[4];

/* message_inbox */
mtype = { NONE, PROCESSING, DONE, FREE, LIVE, OVER };
mtype state[4] = NONE;
mtype lease[4] = FREE;
byte owner[4];            /* worker + 1; 0: none, or a dead worker */
bit was_external[4];      /* the epoch is above 0 */
bit is_untouched[4];      /* untouched_epoch equals the epoch */
bit is_duplicate[4];      /* duplicate_of is set */
byte stored_key[4];

/* The step's row in message_step. */
byte holder;              /* 0: there is no row */
byte row_key;

/* RELMQ__SQL_STEP_IS_DONE in common/records/message/step_row.h */
#define STEP_IS_DONE (state[holder] == DONE && !is_duplicate[holder] && stored_key[holder] == row_key)

/* --- the service ----------------------------------------------------------------------------- */

bit served[5];            /* the key has a claim */
byte refused[5];          /* with repeats_refusals: the message that was rejected under the key */
byte late_key, late_message;  /* a call that has timed out, and is still at work */

bit has_effect[4];
byte effects, emits;

inline take_effect(m)
{
	effects++;
	doubled = effects > 1;
	assert(!doubled || !(promises & DOUBLED));
	repeated = has_effect[m];
	assert(!repeated || !(promises & REPEATED));
	has_effect[m] = 1
}

/* The service commits its claim of the key together with the effect. A key that has a claim is answered as done. */
inline serve(k, m)
{
	if
	:: !served[k] ->
		served[k] = 1;
		printf("service: commits message %d under the key %d\n", m, k);
		take_effect(m)
	:: else -> printf("service: knows the key %d\n", k)
	fi
}

/* --- a worker -------------------------------------------------------------------------------- */

mtype = { IDLE, HAS, MUST_LOOK, LOOKED, FOUND_DONE, FOUND_OVER, HAS_ROW, LEASED, ANSWERED, UNTOUCHED, UNCLAIMS,
    RELEASES, OPEN };
mtype worker[2] = IDLE;
byte consumer_of[2];
bit deployed;

byte message[2];
byte overdue[2];          /* the holder whose lease the look has found run out */
bit replaces[2];          /* the look has found the step unfinished */
bit same_row[2];          /* the step's row has the time that the look has read */
byte earlier_key[2];      /* of the step's earlier calls, as the look has read it */
bit same_epoch[2];        /* the message's row has the epoch of the worker's claim */
bit keeps_key[2];         /* an earlier call of the message may have had its effect */
byte key[2];              /* that the worker sends, or whose claim the worker's transaction has locked */
mtype = { SENT_BACK, RETRY, REJECT };
mtype outcome[2];         /* of a call that has not succeeded */

#define M message[w]
#define HAS_ONCE_PER(w) (consumer_of[w] == CALLS || consumer_of[w] == SQL)
#define IS_EXTERNAL(w) (consumer_of[w] < SQL)
#define OWNS(w) (same_epoch[w] && state[message[w]] == PROCESSING && owner[message[w]] == w + 1)
#define RENEWS(w, m) (message[w] == m && same_epoch[w])

/* The locks of open transactions. A look takes no lock, and sees nothing of such a transaction. */
#define LOCKS_ID(w, m) (worker[w] == OPEN && message[w] == m)
#define LOCKS_STEP(w) (worker[w] == OPEN && HAS_ONCE_PER(w) && mutation != CLAIMS_APART)
#define CALLED_AS(m) (mutation == STORED_KEY_UNASKED -> m : EITHER(stored_key[m], m))
#define LOCKS_KEY(w, k) (worker[w] == OPEN && (key[w] == k || CALLED_AS(message[w]) == k && was_external[message[w]]))
#define ID_IS_LOCKED(m) (LOCKS_ID(0, m) || LOCKS_ID(1, m))
#define STEP_IS_LOCKED (LOCKS_STEP(0) || LOCKS_STEP(1))
#define KEY_IS_LOCKED(k) (LOCKS_KEY(0, k) || LOCKS_KEY(1, k))

inline raise_epoch(m)
{
	same_epoch[0] = same_epoch[0] && message[0] != m;
	same_epoch[1] = same_epoch[1] && message[1] != m
}

inline end_lease(m)
{
	lease[m] = FREE;
	owner[m] = 0
}

inline write_row(m, k)
{
	holder = m;
	row_key = k;
	same_row[0] = 0;
	same_row[1] = 0
}

/* consumer/worker/once_per.c:may_claim: what a look has found holds for one claim only. */
inline start_again(w)
{
	worker[w] = (HAS_ONCE_PER(w) -> MUST_LOOK : HAS);
	overdue[w] = 0;
	replaces[w] = 0;
	same_row[w] = 0;
	earlier_key[w] = 0;
	same_epoch[w] = 0;
	keeps_key[w] = 0;
	key[w] = 0;
	outcome[w] = 0
}

inline let_go(w)
{
	start_again(w);
	worker[w] = IDLE;
	M = 0
}

/* consumer/worker/outcome.c:relmq__outcomes_pass, for a message that is done or a duplicate. */
inline ack(w)
{
	printf("worker %d: acks message %d\n", w, M);
	lost = effects == 0;
	assert(!lost || !(promises & LOST));
	let_go(w)
}

inline retry(w)
{
	printf("worker %d: lets message %d wait for its retry\n", w, M);
	copies[M]++;
	let_go(w)
}

inline park(w)
{
	printf("worker %d: parks message %d\n", w, M);
	parked[M]++;
	let_go(w)
}

/* --- the look -------------------------------------------------------------------------------- */

/* consumer/inbox/once_per.c:state_of */
#define MEETS_OTHER (holder != 0 && state[M] != DONE && holder != M)
#define COUNTS_AS_DONE (STEP_IS_DONE || mutation == ROW_IS_DONE && lease[holder] == FREE)
#define LEASE_HOLDS (lease[holder] == LIVE && mutation != LEASE_PASSED)
#define MUST_WAIT (MEETS_OTHER && (COUNTS_AS_DONE -> lease[M] == LIVE : LEASE_HOLDS || mutation == HOLDER_AWAITED))

/* consumer/inbox/once_per.c:build_look, consumer/inbox/once_per.c:read_row */
inline look(w)
{
	if
	:: holder == 0 || state[M] == DONE -> worker[w] = LOOKED
	:: MEETS_OTHER && COUNTS_AS_DONE ->
		worker[w] = FOUND_DONE;
		printf("worker %d: sees that message %d has done the step\n", w, holder)
	:: MEETS_OTHER && !COUNTS_AS_DONE && lease[holder] == OVER && mutation != LEASE_NOT_ENDED ->
		worker[w] = FOUND_OVER;
		overdue[w] = holder
	:: else ->
		worker[w] = LOOKED;
		replaces[w] = 1;
		same_row[w] = 1;
		earlier_key[w] = (was_external[holder] -> EITHER(row_key, holder) : 0);
		printf("worker %d: sees the unfinished row of message %d, with the key %d\n", w, holder, earlier_key[w])
	fi
}

/* --- the claims ------------------------------------------------------------------------------ */

/* consumer/worker/once_per.c:should_look: the first claim may come with or without a look. */
#define IS_READY(w) (worker[w] == HAS || worker[w] == LOOKED)
#define CLAIMS_STEP(w) (HAS_ONCE_PER(w) && worker[w] != HAS_ROW)
#define CLAIMS_ID(w) (mutation == CLAIMS_APART -> worker[w] == HAS_ROW : IS_READY(w))
#define MAY_CLAIM(w) (CLAIMS_ID(w) && !ID_IS_LOCKED(M) && !(CLAIMS_STEP(w) && STEP_IS_LOCKED))

/* consumer/inbox/once_per.c:build_replacement leaves a row, which fails the INSERT of
 * consumer/inbox/once_per.c:relmq__once_add_claims. */
#define MEETS_ROW(w) (CLAIMS_STEP(w) && holder != 0 && !(replaces[w] && (same_row[w] || mutation == ANY_ROW_REPLACED)))

/* consumer/inbox/once_per.c:relmq__once_met_row */
inline roll_back_claim(w)
{
	printf("worker %d: the claim of message %d meets a row\n", w, M);
	start_again(w)
}

#define KEEPS_ID(w) (was_external[M] && !is_untouched[M] && mutation != ID_GIVEN_UP)

/* consumer/inbox/lease.c:read_claims, consumer/inbox/once_per.c:relmq__once_choose_key */
inline choose_key(w)
{
	if
	:: consumer_of[w] == CALLS_RELEASED -> key[w] = M
	:: consumer_of[w] == CALLS && mutation == KEY_IS_HASH -> key[w] = HASH
	:: consumer_of[w] == CALLS && mutation != KEY_IS_HASH && mutation != OWN_KEY && earlier_key[w] != 0 &&
	    !KEEPS_ID(w) ->
		key[w] = earlier_key[w];
		if
		:: key[w] != EITHER(stored_key[M], M) && mutation != KEY_NOT_STORED -> stored_key[M] = key[w]
		:: else
		fi
	:: else -> key[w] = EITHER(stored_key[M], M)
	fi
}

/* consumer/external/external.c:claim_named: one transaction takes the lease and the step. */
inline take_lease(w)
{
	choose_key(w);
	keeps_key[w] = HAS_ONCE_PER(w) && KEEPS_ID(w);
	is_untouched[M] = 0;
	if
	:: CLAIMS_STEP(w) && mutation != KEY_NOT_STORED -> write_row(M, stored_key[M])
	:: CLAIMS_STEP(w) && mutation == KEY_NOT_STORED -> write_row(M, key[w]); row_key = (row_key == M -> 0 : row_key)
	:: else
	fi;

	raise_epoch(M);
	state[M] = PROCESSING;
	lease[M] = LIVE;
	owner[M] = w + 1;
	was_external[M] = 1;

	same_epoch[w] = 1;
	replaces[w] = 0;
	worker[w] = LEASED;
	printf("worker %d: claims message %d, with the key %d\n", w, M, key[w])
}

/* consumer/inbox/lease.c:build_take. A message under another worker's lease is tried again later. */
#define ID_IS_FREE(w) (state[M] != DONE && (lease[M] != LIVE || IS_EXTERNAL(w) && owner[M] == w + 1))
#define GETS_CLAIMS(w) (MAY_CLAIM(w) && ID_IS_FREE(w) && !MEETS_ROW(w))

/* --- an external handler --------------------------------------------------------------------- */

#define MAY_CALL(w) (worker[w] == LEASED && !KEY_IS_LOCKED(key[w]))
#define IS_REFUSED_AGAIN(w) (refused[key[w]] != 0 && !served[key[w]])

/* consumer/external/settle.c:leaves_step_untouched */
#define IS_FIRST_CLAIM(w) (earlier_key[w] == 0 && !keeps_key[w] || mutation == ANY_REFUSAL_UNCLAIMS)
#define IS_UNTOUCHED(w) (IS_FIRST_CLAIM(w) && outcome[w] != RETRY && mutation != ROW_KEPT)

inline end_call(w, how)
{
	outcome[w] = how;
	worker[w] = (HAS_ONCE_PER(w) && (IS_UNTOUCHED(w) || mutation == FAILURE_UNCLAIMS) -> UNTOUCHED : RELEASES);
	keeps_key[w] = 0;
	earlier_key[w] = 0;
	key[w] = 0
}

/* consumer/external/settle.c:finish_together */
inline mark_done(w)
{
	state[M] = DONE;
	end_lease(M);
	printf("worker %d: marks message %d, and writes its emit\n", w, M);

	emits++;
	doubled = emits > 1;
	assert(!doubled || !(promises & DOUBLED))
}

/* consumer/external/settle.c:recheck, for a claim that is not the worker's any more. */
inline recheck(w)
{
	if
	:: state[M] == DONE -> ack(w)
	:: else ->
		printf("worker %d: has lost its claim of message %d\n", w, M);
		start_again(w)
	fi
}

/* --- a handler in a transaction -------------------------------------------------------------- */

/* consumer/inbox/inbox.c:claim_known asks under the key of the message's own calls, and
 * consumer/transaction/past.c:relmq__transaction_claim_step under the step's key. */
#define WAS_SERVED(w) (was_external[M] && served[CALLED_AS(M)] || served[key[w]])

/* consumer/transaction/finish.c:relmq__transaction_commit, consumer/transaction/transaction.c:finish_served. What the
 * transaction has written shows only now: the step's row, consumer/inbox/inbox.c:take_over and
 * consumer/inbox/service.c:relmq__service_lock. */
inline commit(w)
{
	if
	:: WAS_SERVED(w) -> printf("worker %d: finds that the service has committed\n", w)
	:: else ->
		printf("worker %d: commits the effect of message %d\n", w, M);
		take_effect(M);
		served[key[w]] = key[w] != 0
	fi;
	served[CALLED_AS(M)] = served[CALLED_AS(M)] || was_external[M];

	raise_epoch(M);
	end_lease(M);
	state[M] = DONE;
	stored_key[M] = 0;

	if
	:: LOCKS_STEP(w) -> write_row(M, 0)
	:: else
	fi
}

/* --- the steps ------------------------------------------------------------------------------- */

#define IS_QUEUED(m) (worker[w] == IDLE && copies[m] > 0)

/* consumer/worker/worker_queue.c:relmq__worker_queue_pick */
inline pick(w, m)
{
	copies[m]--;
	M = m;
	worker[w] = HAS
}

proctype consumer(byte w)
{
end:
	do
	:: d_step { IS_QUEUED(1) -> pick(w, 1) }
	:: d_step { IS_QUEUED(2) -> pick(w, 2) }
	:: d_step { IS_QUEUED(3) -> pick(w, 3) }

	/* consumer/worker/once_per.c:relmq__once_admit. A message that must wait takes no step. */
	:: d_step { (worker[w] == HAS || worker[w] == MUST_LOOK) && HAS_ONCE_PER(w) && !MUST_WAIT -> look(w) }
	/* consumer/inbox/once_per.c:end_lease */
	:: d_step { worker[w] == FOUND_OVER && !ID_IS_LOCKED(overdue[w]) ->
		if
		:: lease[overdue[w]] == OVER ->
			raise_epoch(overdue[w]);
			end_lease(overdue[w]);
			printf("worker %d: ends the lease of message %d\n", w, overdue[w])
		:: else
		fi;
		start_again(w) }
	/* consumer/inbox/once_per.c:relmq__once_record_duplicates, consumer/worker/once_per.c:drop */
	:: d_step { worker[w] == FOUND_DONE && !ID_IS_LOCKED(M) ->
		is_duplicate[M] = is_duplicate[M] || state[M] != DONE;
		state[M] = DONE;
		end_lease(M);
		ack(w) }

	/* The claims of both kinds of handler: consumer/external/external.c:relmq__external_claim,
	 * consumer/transaction/transaction.c:claim_and_run, consumer/transaction/opening.c:relmq__opening_add */
	:: d_step { MAY_CLAIM(w) && state[M] == DONE -> ack(w) }
	:: d_step { MAY_CLAIM(w) && ID_IS_FREE(w) && MEETS_ROW(w) -> roll_back_claim(w) }
	:: d_step { GETS_CLAIMS(w) && IS_EXTERNAL(w) -> take_lease(w) }
	:: d_step { MAY(NO_ANSWER) && GETS_CLAIMS(w) && IS_EXTERNAL(w) ->
		faults--;
		take_lease(w);
		printf("worker %d: gets no answer to that\n", w);
		start_again(w);
		worker[w] = HAS }
	:: d_step { GETS_CLAIMS(w) && !IS_EXTERNAL(w) ->
		key[w] = (mutation == SERVICE_UNASKED -> 0 : earlier_key[w]);
		worker[w] = OPEN;
		printf("worker %d: claims message %d in a transaction\n", w, M) }
	:: d_step { mutation == CLAIMS_APART && IS_READY(w) ->
		if
		:: state[M] == DONE -> ack(w)
		:: state[M] != DONE && MEETS_ROW(w) -> roll_back_claim(w)
		:: else ->
			write_row(M, earlier_key[w]);
			row_key = (row_key == M -> 0 : row_key);
			worker[w] = HAS_ROW;
			printf("worker %d: commits the row of message %d\n", w, M)
		fi }

	/* consumer/external/calls.c:relmq__calls_step */
	:: d_step { MAY_CALL(w) && !IS_REFUSED_AGAIN(w) ->
		serve(key[w], M);
		earlier_key[w] = 0;
		key[w] = 0;
		worker[w] = ANSWERED }
	:: d_step { MAY(NO_ANSWER) && MAY_CALL(w) && !IS_REFUSED_AGAIN(w) ->
		faults--;
		serve(key[w], M);
		printf("worker %d: gets no answer to that\n", w);
		end_call(w, RETRY) }
	:: d_step { MAY(REFUSAL) && MAY_CALL(w) && !served[key[w]] && !IS_REFUSED_AGAIN(w) ->
		faults--;
		refused[key[w]] = (repeats_refusals -> M : 0);
		printf("service: rejects message %d\n", M);
		end_call(w, REJECT) }
	:: d_step { MAY_CALL(w) && IS_REFUSED_AGAIN(w) ->
		printf("service: repeats its rejection of the key %d\n", key[w]);
		needless = refused[key[w]] != M;
		assert(!needless || !(promises & NEEDLESS));
		end_call(w, REJECT) }
	:: d_step { MAY(FAILURE) && worker[w] == LEASED ->
		faults--;
		printf("service: fails on message %d\n", M);
		end_call(w, RETRY) }
	:: d_step { MAY(SLOW) && worker[w] == LEASED && late_key == 0 ->
		faults--;
		late_key = key[w];
		late_message = M;
		printf("worker %d: the call of message %d times out\n", w, M);
		end_call(w, RETRY) }
	/* consumer/external/calls.c:relmq__calls_cancel_waiting */
	:: d_step { MAY(UNSTARTED) && worker[w] == LEASED ->
		faults--;
		printf("worker %d: does not begin the call of message %d\n", w, M);
		end_call(w, SENT_BACK) }

	/* consumer/external/settle.c:finish_one. After a lost answer to its COMMIT, the worker comes here again. */
	:: d_step { worker[w] == ANSWERED && !ID_IS_LOCKED(M) && OWNS(w) -> mark_done(w); ack(w) }
	:: d_step { MAY(NO_ANSWER) && worker[w] == ANSWERED && !ID_IS_LOCKED(M) && OWNS(w) -> faults--; mark_done(w) }
	:: d_step { worker[w] == ANSWERED && !ID_IS_LOCKED(M) && !OWNS(w) -> recheck(w) }

	/* consumer/inbox/lease.c:relmq__claim_note_untouched */
	:: d_step { worker[w] == UNTOUCHED && !ID_IS_LOCKED(M) ->
		if
		:: OWNS(w) && mutation != ID_KEPT -> is_untouched[M] = 1
		:: else
		fi;
		worker[w] = UNCLAIMS }
	/* consumer/external/settle.c:release_steps, consumer/inbox/once_per.c:relmq__once_build_unclaims */
	:: d_step { worker[w] == UNCLAIMS && !ID_IS_LOCKED(M) && !STEP_IS_LOCKED ->
		if
		:: holder == M && state[M] == PROCESSING && (same_epoch[w] || mutation == UNCLAIM_UNFENCED) ->
			write_row(0, 0);
			printf("worker %d: deletes the row of message %d\n", w, M)
		:: else
		fi;
		worker[w] = RELEASES }
	/* consumer/external/settle.c:release. A failure may be the message's last attempt, which parks it. */
	:: d_step { worker[w] == RELEASES && !ID_IS_LOCKED(M) && !OWNS(w) -> recheck(w) }
	:: d_step { worker[w] == RELEASES && !ID_IS_LOCKED(M) && OWNS(w) && outcome[w] == SENT_BACK ->
		end_lease(M);
		start_again(w);
		worker[w] = HAS }
	:: d_step { worker[w] == RELEASES && !ID_IS_LOCKED(M) && OWNS(w) && outcome[w] == RETRY ->
		end_lease(M);
		retry(w) }
	:: d_step { worker[w] == RELEASES && !ID_IS_LOCKED(M) && OWNS(w) && outcome[w] != SENT_BACK ->
		end_lease(M);
		park(w) }

	/* consumer/transaction/transaction.c:end_single. A rollback leaves nothing of the claims. */
	:: d_step { worker[w] == OPEN -> commit(w); ack(w) }
	:: d_step { MAY(NO_ANSWER) && worker[w] == OPEN -> faults--; commit(w); start_again(w); worker[w] = HAS }
	:: d_step { MAY(FAILURE) && worker[w] == OPEN && !WAS_SERVED(w) -> faults--; retry(w) }
	:: d_step { MAY(REFUSAL) && worker[w] == OPEN && !WAS_SERVED(w) -> faults--; park(w) }

	/* kill -9: the broker has the message back, a transaction is rolled back, and a lease stays. */
	:: d_step { MAY(CRASH) && worker[w] != IDLE ->
		faults--;
		printf("worker %d: is killed\n", w);
		owner[1] = (owner[1] == w + 1 -> 0 : owner[1]);
		owner[2] = (owner[2] == w + 1 -> 0 : owner[2]);
		owner[3] = (owner[3] == w + 1 -> 0 : owner[3]);
		copies[M]++;
		let_go(w) }
	:: d_step { MAY(SLEEP) && OWNS(w) && lease[M] == LIVE ->
		faults--;
		lease[M] = OVER;
		printf("worker %d: sleeps, and its lease runs out\n", w) }
	/* consumer/inbox/lease.c:relmq__claim_renew also renews a lease that has run out. */
	:: d_step { OWNS(w) && lease[M] == OVER && !ID_IS_LOCKED(M) ->
		lease[M] = LIVE;
		printf("worker %d: renews its lease\n", w) }
	:: d_step { MAY(MIXED) && worker[w] == IDLE ->
		faults--;
		consumer_of[w] = (consumer_of[w] == first -> later : first);
		printf("worker %d: is now a consumer of kind %d\n", w, consumer_of[w]) }
	od
}

/* What happens to the message `m` outside the workers. */
proctype fate(byte m)
{
end:
	do
	:: d_step { lease[m] == LIVE && !RENEWS(0, m) && !RENEWS(1, m) ->
		lease[m] = OVER;
		printf("the lease of message %d runs out, because nobody renews it\n", m) }
	:: d_step { MAY(TWICE) && m <= messages -> faults--; copies[m]++; printf("queue: message %d again\n", m) }
	:: d_step { replays > 0 && parked[m] > 0 ->
		replays--;
		parked[m]--;
		copies[m]++;
		printf("operator: replays message %d\n", m) }
	/* The operator need not replay, so no waiting message may depend on a replay. */
	:: d_step { replays > 0 && parked[m] > 0 -> replays = 0 }
	od
}

proctype others()
{
end:
	do
	:: d_step { late_key != 0 && !KEY_IS_LOCKED(late_key) ->
		serve(late_key, late_message);
		late_key = 0;
		late_message = 0 }
	:: d_step { later != first && !deployed && worker[0] == IDLE && worker[1] == IDLE ->
		deployed = 1;
		consumer_of[0] = later;
		consumer_of[1] = later;
		printf("operator: replaces both consumers by consumers of kind %d\n", later) }
	od
}

/* Checks that nothing is left when no step is possible any more. */
proctype judge()
{
end:
	atomic { timeout ->
		stuck = copies[1] + copies[2] + copies[3] > 0 || worker[0] != IDLE || worker[1] != IDLE;
		assert(!stuck || !(promises & STUCK)) }
}

init {
	d_step {
		c_code {
			messages = given("MESSAGES");
			first = given("FIRST");
			later = given("LATER");
			repeats_refusals = given("REPEATS_REFUSALS");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
			now.replays = given("REPLAYS");
		};
		assert(messages > 0 && first > 0 && later > 0);
		copies[1] = 1;
		copies[2] = messages >= 2;
		copies[3] = messages >= 3;
		consumer_of[0] = first;
		consumer_of[1] = first
	};
	atomic {
		run consumer(0);
		run consumer(1);
		run fate(1);
		run fate(2);
		run fate(3);
		run others();
		run judge()
	}
}
