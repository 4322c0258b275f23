/* saga.pml - one saga of two steps and its own undo, as in handlers/saga/: coordinators, a participant for each step,
 * and an operator.
 *
 * Any message of a queue may be the next one, which covers retries, and commands and undos in different queues.
 * README.md explains steps, hazards and the references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

/* --- what is given --------------------------------------------------------------------------- */

hidden byte external;     /* the handlers are exec or http, not sql */
hidden byte remembers;    /* an external service refuses a command after its undo */
hidden byte optional;     /* one bit for each step */
hidden byte with_undo;    /* one bit for each step, and one for the saga's own undo */
hidden byte hold_key;
byte no_commands, no_undos; /* one bit for each queue that does not exist; its messages stay in the outbox */
hidden short hazards;
hidden byte mutation;
byte faults;              /* how many hazards may happen in total */
byte retries, skips;      /* how often the operator runs `relmq saga retry` and `relmq saga skip` */

#define TWICE 1           /* a command or an undo is delivered once more */
#define CRASH 2           /* a consumer is killed between two transactions of one message */
#define LOSS 4            /* an answer is lost */
#define PARKING 8         /* the broker parks a command, or an undo is given up; a replay follows at any time */
#define SLEEP 16          /* a lease runs out under a living handler */
#define NO_ANSWER 32      /* an http request is given up, and the service may still serve it */
#define OUTAGE 64         /* a time-out comes late, and may pass the answer */
#define FORGET 128        /* a step's messages grow older than inbox_retention */
#define IMPATIENCE 256    /* the operator runs `relmq saga undo`, or retries an undo that is still on its way */
#define BLOCKED 512       /* hold_key: another message holds the business key until the saga is over */
#define MAY(hazard) ((hazards & hazard) && faults > 0)
/* These two are ordinary, and do not count as faults. */
#define REFUSAL 1024      /* a required command is given up; an optional one always may be */
#define SLOW 2048         /* a time-out passes a message that is on its way */
/* Nor does this one, which happens once. */
#define RESTORE 4096      /* the coordinator's database goes back to any earlier moment, and nobody notices */

hidden byte promises;     /* the promises to check */
#define LOST 1            /* in a DONE saga every required step has its effect */
#define LEFTOVER 2        /* in an UNDONE saga no step with an undo has its effect */
#define DOUBLED 4         /* no effect happens twice, and only an effect that stands is undone */
#define STUCK 8           /* the saga ends, unless the inbox has forgotten and the operator does not skip */
#define ENDLESS 16        /* a time-out is not put off for ever */
#define NEEDLESS 32       /* the saga is not undone */
#define UNREPLIED 64      /* a command and the message `done` carry the reply of each earlier required step */
#define BARE_UNDO 128     /* an undo carries its step's reply, if that has ever reached the coordinator */
hidden byte lost, leftover, doubled, stuck, endless, needless, unreplied, bare_undo;

/* Rules to leave out. README.md describes them. */
#define NO_LOCK 1
#define ANY_STEP 2
#define FAILED_NOT_UNDONE 3
#define PASSED_NOT_UNDONE 4
#define OPTIONAL_FAILS 5
#define NO_OWN_UNDO 6
#define NO_TIME_OUT 7
#define NO_UNDO_TIME_OUT 8
#define LATE_COUNTS 9
#define LATE_DROPPED 10
#define LATE_FOR_EVER 11
#define NOT_TOLD 12
#define NEW_UNDO_ID 13
#define UNDO_HAS_KEY 14
#define NO_CLAIM 15
#define NO_WAIT 16
#define ALWAYS_UNDO 17
#define ONLY_IF_MARKED 18
#define ANSWERED_ONCE 19
#define ONE_ANSWER_ID 20
#define OLD_COMMAND_RUNS 21
#define GUESS_COMMAND 22
#define GUESS_UNDO 23
#define HELD_UNCHECKED 24
#define SKIP_UNCLAIMED 25
#define BY_HAND_FIRST 26
#define SERVICE_FORGETS 27
#define ALWAYS_ASKS 28
#define NOT_WITHDRAWN 29
#define LATE_EFFECT_IGNORED 30
#define LATE_UNDOES_FEW 31
#define OPERATOR_UNDOES_FEW 32
#define UNDO_NOT_REQUIRED 33
#define RUNNING_IGNORES_UNDONE 34
#define DONE_IGNORES_UNDONE 35
#define UNDO_FAILED_IGNORED 36
#define OVERDUE_UNDOES 37
#define LATER_NOT_AWAITED 38
#define ANY_ORDER 39
#define LIMIT 40          /* leaves nothing out: the check shows a limit of the protocol */

#define OWN 2             /* the place of the saga's own undo, beside steps 0 and 1 */
#define OPTIONAL(i) ((optional >> (i)) & 1)
#define HAS_UNDO(i) (((with_undo >> (i)) & 1) && !(mutation == UNDO_NOT_REQUIRED && (i) == 0))
#define HAS_BIT(bits, i) (((bits) >> (i)) & 1)
#define MAX_PUT_OFF 3

/* --- message_saga, and the saga's queue ------------------------------------------------------ */

mtype = { RUNNING, UNDOING, WAITING, DONE, UNDONE }; /* WAITING is the state STUCK, whose name a promise has */
mtype saga;
byte at;                  /* the awaited step */
byte put_off;             /* how often its time-out was written anew */
bit noted[3];             /* the command has answered `done`; its reply is stored with that */
bit heard[3];             /* the same, but no restore takes it back; only for BARE_UNDO */
bit skipped[3];
bit unconfirmed[3];       /* skipped without the participant */
#define OVER (saga == DONE || saga == UNDONE)
bit backed_up, restored;

#define SAYS_DONE 0       /* the values of the header saga-answer; add the step for an index of `answers` */
#define SAYS_FAILED 3
#define SAYS_LATE 6
#define SAYS_UNDONE 9
#define SAYS_UNDO_FAILED 12
#define SAYS_UNDO_LATE 15
byte answers[18];

/* --- a participant's queues, its message_inbox and its data ---------------------------------- */

byte commands[3], undos[3], skip_orders[3], parked_commands[3], parked_undos[3];
byte held[3];             /* commands in message_deferred */
bit blocked[3];
bit told[3];              /* the undo has the header saga-done */
bit answered[3];          /* only with ONE_ANSWER_ID */

mtype = { NONE, LEASED, BEGUN, MARKED, PREEMPTED }; /* BEGUN: no running lease; PREEMPTED: DONE by the undo */
mtype row[3] = NONE;      /* of the command */
bit undo_row[3];          /* the undo's id is DONE */
bit old[3], old_undo[3];  /* first sent longer ago than inbox_retention */
bit sent[3], sent_undo[3];

mtype = { IDLE, CLAIMED, RAN };
mtype worker[3] = IDLE;   /* the worker that owns the command's row */
mtype undoer[3] = IDLE;
bit stray[3];             /* a call that has no claim any more, and may still take effect */

bit did[3], undid[3];
bit refuses[3];           /* the service has seen the undo */
bit by_hand[3];           /* the operator has skipped the undo, and must still correct the data */
#define STANDS(i) (did[i] && !undid[i])

/* --- the coordinator ------------------------------------------------------------------------- */

/* consumer/handlers/saga/apply.c:add_replies */
inline add_replies(steps)
{
	unreplied = steps > 0 && !OPTIONAL(0) && !noted[0] || steps > 1 && !OPTIONAL(1) && !noted[1];
	assert(!unreplied || !(promises & UNREPLIED))
}

/* consumer/handlers/saga/apply.c:next_command */
inline send_command(i)
{
	add_replies(i);
	at = i;
	put_off = 0;
	commands[at]++;
	sent[at] = 1;
	answers[SAYS_LATE + at] = mutation != NO_TIME_OUT;
	printf("saga: sends command %d\n", at)
}

/* consumer/handlers/saga/apply.c:write_undo. After a skip, a retry is a skip too. */
inline send_undo(i)
{
	saga = UNDOING;
	at = i;
	put_off = 0;
	undos[at] = undos[at] + !skipped[at];
	skip_orders[at] = skip_orders[at] + skipped[at];
	sent_undo[at] = 1;
	told[at] = noted[at] && mutation != NOT_TOLD;
	bare_undo = heard[at] && !noted[at];
	assert(!bare_undo || !(promises & BARE_UNDO));
	answers[SAYS_UNDO_LATE + at] = mutation != NO_UNDO_TIME_OUT;
	printf("saga: sends undo %d\n", at)
}

#define TO_UNDO(i) (HAS_UNDO(i) && !(mutation == PASSED_NOT_UNDONE && OPTIONAL(i) && !noted[i]))

/* consumer/handlers/saga/apply.c:undo_from sends the last undo of the first `steps` steps, or the saga's own. */
inline go_back(steps)
{
	if
	:: steps > 1 && TO_UNDO(1) -> send_undo(1)
	:: !(steps > 1 && TO_UNDO(1)) && steps > 0 && TO_UNDO(0) -> send_undo(0)
	:: else ->
		if
		:: HAS_UNDO(OWN) && mutation != NO_OWN_UNDO -> send_undo(OWN)
		:: else -> saga = UNDONE
		fi
	fi
}

/* consumer/handlers/saga/apply.c:undo_all. `few` leaves out the steps after the awaited one. */
inline undo_all(few)
{
	if
	:: few -> go_back(at + 1)
	:: mutation == LATER_NOT_AWAITED && at == 0 -> undos[1]++; go_back(1)
	:: else -> go_back(2)
	fi
}

#define SAYS (answer - answer % 3)
#define AWAITED (answer % 3 == read_at || mutation == ANY_STEP)
#define GIVES_UP (SAYS == SAYS_FAILED || SAYS == SAYS_LATE)
#define PASSES (OPTIONAL(read_at) && mutation != OPTIONAL_FAILS)
#define OVERDUE (mutation == OVERDUE_UNDOES && put_off > 0)
#define OF_AN_UNDO (SAYS == SAYS_UNDONE || SAYS == SAYS_UNDO_FAILED && mutation != UNDO_FAILED_IGNORED)
#define KNOWS_NO_UNDO (read_saga == RUNNING && mutation != RUNNING_IGNORES_UNDONE || \
	read_saga == DONE && mutation != DONE_IGNORES_UNDONE)

/* common/records/saga/transitions.c:relmq__saga_transition */
inline transition()
{
	/* consumer/handlers/saga/coordinator.c:is_effect_after_skip parks the answer, which calls the operator. */
	by_hand[answer % 3] = by_hand[answer % 3] ||
		SAYS == SAYS_DONE && unconfirmed[answer % 3] && !noted[answer % 3] && mutation != LATE_EFFECT_IGNORED;
	/* consumer/handlers/saga/apply.c:note_done knows only the steps that have begun. */
	noted[answer % 3] = noted[answer % 3] || SAYS == SAYS_DONE && !(saga == RUNNING && answer % 3 > at);
	heard[answer % 3] = heard[answer % 3] || SAYS == SAYS_DONE && (promises & BARE_UNDO);
	if
	:: AWAITED && read_saga == RUNNING && (SAYS == SAYS_DONE || GIVES_UP && PASSES) ->
		if
		:: OVERDUE -> undo_all(0)
		:: !OVERDUE && read_at == 0 -> saga = RUNNING; send_command(1)
		:: else -> add_replies(2); saga = DONE
		fi
	:: AWAITED && read_saga == RUNNING && GIVES_UP && !PASSES ->
		if
		:: SAYS == SAYS_LATE -> undo_all(mutation == LATE_UNDOES_FEW)
		:: else -> go_back(read_at + (mutation != FAILED_NOT_UNDONE))
		fi
	:: KNOWS_NO_UNDO && OF_AN_UNDO -> undo_all(0)
	:: AWAITED && (read_saga == UNDOING || read_saga == WAITING) && SAYS == SAYS_UNDONE ->
		if
		:: read_at == OWN -> saga = UNDONE
		:: else -> go_back(read_at)
		fi
	:: AWAITED && read_saga == UNDOING && (SAYS == SAYS_UNDO_FAILED || SAYS == SAYS_UNDO_LATE) -> saga = WAITING
	:: else
	fi
}

/* An answer that the saga will never await again changes nothing. Dropping such answers early keeps the search small.
 * A `done` stays, because it is noted. From a backup on, only old time-outs are dropped: they have another id. */
#define DROPS (mutation != NO_LOCK && mutation != ANY_STEP)
#define PAST_COMMAND(i) (DROPS && (saga != RUNNING || at != i))
#define PAST_UNDO(i) (DROPS && (OVER || at != i))
inline drop_past_answers(i)
{
	answers[SAYS_FAILED + i] = answers[SAYS_FAILED + i] && (backed_up || !PAST_COMMAND(i));
	answers[SAYS_LATE + i] = answers[SAYS_LATE + i] && !PAST_COMMAND(i);
	answers[SAYS_UNDO_FAILED + i] = answers[SAYS_UNDO_FAILED + i] && (backed_up || !PAST_UNDO(i));
	answers[SAYS_UNDO_LATE + i] = answers[SAYS_UNDO_LATE + i] && !PAST_UNDO(i)
}

#define TIME_OUT ((saga == RUNNING -> SAYS_LATE : SAYS_UNDO_LATE) + at)
#define IS_TIME_OUT(n) ((n) / 3 * 3 == SAYS_LATE || (n) / 3 * 3 == SAYS_UNDO_LATE)
/* A participant's answers share a business key, so they come in order. Only a restore needs that. */
#define IN_ORDER ((hazards & RESTORE) && mutation != ANY_ORDER)
#define BEHIND(n) ((n) < SAYS_FAILED && answers[SAYS_FAILED + (n) % 3] || \
	(n) >= SAYS_UNDONE && (n) < SAYS_UNDO_LATE && answers[SAYS_DONE + (n) % 3])
#define COMES(n) answers[n] > 0 && !(IN_ORDER && BEHIND(n)) && ((hazards & SLOW) || !IS_TIME_OUT(n)) -> answer = n
#define COMES_LATE (MAY(OUTAGE) && (saga == RUNNING || saga == UNDOING) && answers[TIME_OUT] > 0)
#define PUTS_OFF (mutation != LATE_COUNTS && (put_off < MAX_PUT_OFF || mutation == LATE_FOR_EVER))
#define ABOUT_A_STEP(says) :: COMES(says) :: COMES(says + 1)

/* consumer/handlers/saga/coordinator.c:run_group. With the lock on the saga's row a transition is one step,
 * so one process stands for any number of coordinators. */
proctype coordinator()
{
	byte answer, read_at, early_at;
	mtype read_saga, early_saga;
end:
	do
	:: atomic {
		if
		ABOUT_A_STEP(SAYS_DONE) ABOUT_A_STEP(SAYS_FAILED) ABOUT_A_STEP(SAYS_LATE)
		ABOUT_A_STEP(SAYS_UNDONE) ABOUT_A_STEP(SAYS_UNDO_FAILED) ABOUT_A_STEP(SAYS_UNDO_LATE)
		:: COMES(SAYS_UNDONE + OWN) :: COMES(SAYS_UNDO_FAILED + OWN) :: COMES(SAYS_UNDO_LATE + OWN)
		:: COMES_LATE && !PUTS_OFF -> faults--; answer = TIME_OUT
		fi;
		if
		:: read_saga = saga; read_at = at
		:: early_saga -> read_saga = early_saga; read_at = early_at; early_saga = 0
		fi;
		d_step {
			answers[answer]--;
			printf("saga: awaits step %d; step %d says %d (SAYS_)\n", read_at, answer % 3, SAYS);
			transition();
			drop_past_answers(0);
			drop_past_answers(1);
			drop_past_answers(OWN);
			answer = 0;
			read_saga = 0;
			read_at = 0 } }
	/* Without the lock, a second coordinator reads the row now and writes later. */
	:: d_step { mutation == NO_LOCK && faults > 0 -> faults--; early_saga = saga; early_at = at }
	/* consumer/handlers/saga/apply.c:renew_timeout */
	:: d_step { COMES_LATE && PUTS_OFF ->
		faults--;
		put_off++;
		answers[TIME_OUT] = mutation != LATE_DROPPED;
		printf("saga: the time-out comes late, and is put off\n");
		endless = put_off > MAX_PUT_OFF;
		assert(!endless || !(promises & ENDLESS)) }
	od
}

#include "saga_participant.pml"

/* --- the operator ---------------------------------------------------------------------------- */

#define ONLY_A_PERSON_KNOWS (saga == WAITING && (old_undo[at] || at != OWN && old[at] && !noted[at]))
#define ON_ITS_WAY(i) (undos[i] + skip_orders[i] + answers[SAYS_UNDONE + i] + answers[SAYS_DONE + i] > 0 || \
	undoer[i] != IDLE)

#define REFUSED(i) (HAS_BIT(no_commands | no_undos, i) && mutation != ALWAYS_ASKS)
#define GONE_ON(i) ((at != i || OVER) && (!restored || undo_row[i] || unconfirmed[i]))

inline retry(i)
{
	printf("operator: retries\n");
	undo_row[i] = undo_row[i] && mutation != NEW_UNDO_ID;
	send_undo(i)
}

proctype operator(byte i)
{
end:
	do
	:: d_step { parked_commands[i] > 0 -> parked_commands[i]--; commands[i]++; printf("operator: replays %d\n", i) }
	:: d_step { parked_undos[i] && !UNKNOWN(i) ->
		parked_undos[i] = 0;
		undos[i]++;
		printf("operator: replays undo %d\n", i) }
	/* consumer/handlers/saga/operate.c:relmq__saga_operate */
	:: d_step { saga == WAITING && at == i && !ON_ITS_WAY(i) && !ONLY_A_PERSON_KNOWS && retries > 0 ->
		retries--;
		retry(i) }
	:: d_step { MAY(IMPATIENCE) && (saga == WAITING || saga == UNDOING) && at == i -> faults--; retry(i) }
	:: d_step { MAY(IMPATIENCE) && saga == RUNNING && at == i -> faults--; undo_all(mutation == OPERATOR_UNDOES_FEW) }
	/* `relmq status` reports a saga whose time-out a restore has lost. */
	:: d_step { restored && saga == RUNNING && at == i && !answers[SAYS_LATE + i] -> undo_all(0) }
	:: d_step { restored && saga == UNDOING && at == i && !answers[SAYS_UNDO_LATE + i] -> retry(i) }
	:: d_step { restored && OVER && parked_undos[i] -> parked_undos[i] = 0; printf("operator: drops undo %d\n", i) }
	/* consumer/handlers/saga/operate.c:prepare_skip */
	:: d_step { saga == WAITING && at == i && skips > 0 && REFUSED(i) ->
		skips--;
		printf("operator: skips without the participant\n");
		if
		:: mutation != NOT_WITHDRAWN && HAS_BIT(no_commands, i) -> commands[i] = 0
		:: else
		fi;
		if
		:: mutation != NOT_WITHDRAWN && HAS_BIT(no_undos, i) -> undos[i] = 0
		:: else
		fi;
		unconfirmed[i] = 1;
		by_hand[i] = 1;
		if
		:: i == OWN -> saga = UNDONE
		:: else -> go_back(i)
		fi }
	/* The operator declares the queue, once the saga has gone on. Before that, the participant is merely slow. */
	:: d_step { unconfirmed[i] && HAS_BIT(no_commands, i) -> no_commands = no_commands & ~(1 << i) }
	:: d_step { saga == WAITING && at == i && skips > 0 && !REFUSED(i) ->
		skips--;
		printf("operator: skips\n");
		skipped[i] = 1;
		send_undo(i);
		by_hand[i] = 1 }
	/* The operator corrects the data when the saga has gone on, and no call of the service is in flight. */
	:: d_step { by_hand[i] && (GONE_ON(i) || mutation == BY_HAND_FIRST) && !stray[i] ->
		by_hand[i] = 0;
		undid[i] = did[i];
		printf("operator: undoes step %d by hand\n", i) }
	od
}

/* --- a restore ------------------------------------------------------------------------------- */

#define AWAITS_COMMAND (saga == RUNNING)
#define AWAITS_UNDO (saga == UNDOING && !skipped[at])
#define AWAITS_SKIP (saga == UNDOING && skipped[at])
/* An undo whose consumer was killed after the call is back in its queue, where no restore reaches it. */
#define IS_REDELIVERED(i) (undid[i] && !undo_row[i] && undoer[i] == IDLE && !parked_undos[i])

/* The row goes back, and the outbox with it. The participants and the queues stay as they are. */
proctype restore()
{
	mtype old_saga;
	byte old_at, i;
	bit old_noted[3], old_skipped[3], old_unconfirmed[3];
end:
	d_step { (hazards & RESTORE) && !OVER ->
		printf("a backup is made\n");
		backed_up = 1;
		old_saga = saga;
		old_at = at;
		for (i : 0 .. OWN) {
			old_noted[i] = noted[i];
			old_skipped[i] = skipped[i];
			old_unconfirmed[i] = unconfirmed[i]
		}
		i = 0 };
	atomic {
		if /* the newest message may not have left the outbox */
		:: AWAITS_COMMAND && commands[at] > 0 -> commands[at]--
		:: AWAITS_UNDO && undos[at] > IS_REDELIVERED(at) -> undos[at]--
		:: AWAITS_SKIP && skip_orders[at] > 0 -> skip_orders[at]--
		:: true
		fi;
		d_step {
			printf("the backup is restored\n");
			restored = 1;
			retries++;
			saga = old_saga;
			at = old_at;
			put_off = 0;
			for (i : 0 .. OWN) {
				noted[i] = old_noted[i];
				skipped[i] = old_skipped[i];
				unconfirmed[i] = old_unconfirmed[i];
				answers[SAYS_LATE + i] = 0;
				answers[SAYS_UNDO_LATE + i] = 0;
				old_noted[i] = 0;
				old_skipped[i] = 0;
				old_unconfirmed[i] = 0
			}
			old_saga = 0;
			old_at = 0 };
		if /* the backup's outbox may have the awaited message */
		:: AWAITS_COMMAND -> commands[at]++
		:: AWAITS_UNDO -> undos[at]++
		:: AWAITS_SKIP -> skip_orders[at]++
		:: true
		fi;
		if /* and it has the time-out, unless that was on its way */
		:: saga != WAITING -> answers[TIME_OUT] = 1
		:: true
		fi }
}

#define MISSING(i) (!OPTIONAL(i) && !STANDS(i))
#define REMAINS(i) (HAS_UNDO(i) && STANDS(i))

/* Checks the promises when no step is possible any more. */
proctype judge()
{
end:
	atomic { timeout ->
		lost = saga == DONE && (MISSING(0) || MISSING(1) || MISSING(OWN));
		assert(!lost || !(promises & LOST));
		leftover = saga == UNDONE && (REMAINS(0) || REMAINS(1) || REMAINS(OWN));
		assert(!leftover || !(promises & LEFTOVER));
		stuck = !OVER && !ONLY_A_PERSON_KNOWS;
		assert(!stuck || !(promises & STUCK));
		needless = saga != DONE;
		assert(!needless || !(promises & NEEDLESS)) }
}

init {
	byte i;
	d_step {
		c_code {
			external = given("EXTERNAL");
			remembers = given("REMEMBERS");
			optional = given("OPTIONAL");
			with_undo = given("WITH_UNDO");
			hold_key = given("HOLD_KEY");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
			now.skips = given("SKIPS");
			now.no_commands = given("NO_COMMANDS");
			now.no_undos = given("NO_UNDOS");
		};
		retries = faults;
		did[OWN] = 1; /* by the transaction that wrote the start */
		saga = RUNNING;
		send_command(0)
	};
	atomic {
		for (i : 0 .. OWN) {
			run undo_queue(i);
			run operator(i)
		}
		run command_queue(0);
		run command_queue(1);
		run coordinator();
		run restore();
		run judge()
	}
}
