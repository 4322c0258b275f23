/* marks.pml - a batch whose handler may end its transaction, as in consumer/transaction/. The first message may have
 * been with an external handler, whose service can commit at any time.
 *
 * There are one worker and three messages of a key. A handler may commit or roll back before its effect, commit after
 * it, begin anew each time, and fail. README.md explains steps, hazards and the references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

/* --- what is given --------------------------------------------------------------------------- */

#define N 3
hidden byte in_c;         /* a C handler: one savepoint for the batch, and each mark checks the token */
hidden byte was_external;
hidden short hazards;
hidden byte mutation;
byte faults;              /* how many hazards may happen in total */

#define CRASH 1           /* the consumer is killed */
#define COMMITS 2         /* the handler commits */
#define UNDOES 4          /* it rolls back */
#define FAILS 8           /* it says RETRY */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;     /* the promises to check */
#define LOST 1            /* every message has its effect */
#define DOUBLED 2         /* no message has two */
#define UNNAMED 4         /* status names each message that has two */
#define REPEATED 8        /* only a message whose own handler has ended a transaction has two */
hidden byte lost, doubled, unnamed, repeated;

#define DONE_FIRST 1      /* the claims are DONE */
#define MARK_AT_END 2     /* a batch is marked as a whole */
#define NO_SAVEPOINT 3    /* only the server's flag shows the end of a transaction */
#define TOKEN_UNCHECKED 4 /* a mark does not ask whether the token is still there */
#define TOKEN_IGNORED 5   /* a claim does not look for an earlier token */
#define SERVICE_UNREAD 6  /* the service's claim is not looked up */
#define SERVICE_UNFENCED 7    /* it is only read */
#define SERVICE_FIRST 8   /* it is written with the claim */

/* --- the database ---------------------------------------------------------------------------- */

mtype = { NONE, CLAIMED, TOKENED, OLD_STAMP, DONE };
mtype row[N], seen[N];    /* committed, and as the worker's session sees it */
byte effects[N], pending[N];
bool served, fenced;      /* the service's claim: committed, and written by the open transaction */
bool locked;              /* the open transaction has locked that claim */
bool open, savepoint;
byte i;

#define EACH for (i : 0 .. N - 1)
#define WRITE(m, value) seen[m] = value; row[m] = (open -> row[m] : seen[m])

inline roll_back()
{
	EACH { seen[i] = row[i]; pending[i] = 0 };
	open = 0; savepoint = 0; fenced = 0; locked = 0
}

inline commit()
{
	EACH { row[i] = seen[i]; effects[i] = effects[i] + pending[i] };
	served = served || fenced;
	roll_back()
}

/* --- the worker ------------------------------------------------------------------------------ */

mtype = { IDLE, BEFORE, EFFECT, AFTER, RETURNED, COMMITTING, FAILED };
mtype step;
byte first, last, at;     /* the batch, and its running message; all before `first` are acked */
bool named[N], ended_by[N];

#define GONE (!savepoint && mutation != NO_SAVEPOINT)
#define HAS_STAMP (seen[at] == TOKENED || mutation == TOKEN_UNCHECKED || mutation == DONE_FIRST || \
	mutation == MARK_AT_END)
#define ASKS (was_external && first == 0 && mutation != SERVICE_UNREAD)

/* consumer/inbox/inbox.c:relmq__inbox_claims, consumer/inbox/service.c:relmq__service_lock */
inline claim(until)
{
	last = until; at = first; open = 1; savepoint = 1; step = BEFORE;
	named[at] = named[at] || row[at] == OLD_STAMP && mutation != TOKEN_IGNORED;
	locked = ASKS && mutation != SERVICE_UNFENCED;
	fenced = ASKS && mutation == SERVICE_FIRST;
	for (i : first .. last) { seen[i] = (mutation == DONE_FIRST -> DONE : (i == at -> TOKENED : CLAIMED)) };
	printf("worker: claims %d to %d\n", first, last)
}

inline may_begin_anew()
{
	faults--;
	ended_by[at] = 1;
	step = (step == BEFORE -> EFFECT : RETURNED);
	if
	:: open = 1; printf("handler %d: begins anew\n", at)
	:: skip
	fi
}

proctype worker()
{
end:
	do
	/* consumer/transaction/transaction.c:split_known, consumer/transaction/transaction.c:finish_served */
	:: d_step { step == IDLE && first < N && (row[first] == DONE || ASKS && served) -> first++ }
	:: atomic { step == IDLE && first < N && row[first] != DONE && !(ASKS && served) ->
		if
		:: claim(first)
		:: row[first] == NONE && row[N - 1] == NONE -> claim(N - 1)
		fi }

	:: atomic { (step == BEFORE || step == AFTER) && MAY(COMMITS) ->
		printf("handler %d: commits\n", at); commit(); may_begin_anew() }
	:: atomic { step == BEFORE && MAY(UNDOES) ->
		printf("handler %d: rolls back\n", at); roll_back(); may_begin_anew() }
	:: d_step { step == BEFORE || step == EFFECT ->
		printf("handler %d: has its effect\n", at);
		pending[at] = open; effects[at] = effects[at] + !open; step = AFTER }
	:: d_step { step == AFTER -> step = RETURNED }
	:: d_step { (step == EFFECT || step == RETURNED) && MAY(FAILS) -> faults--; step = FAILED }

	/* consumer/handlers/sql/batch.c:add_done_and_savepoint,
	 * consumer/transaction/done_cursor.c:relmq__done_cursor_advance */
	:: d_step { step == RETURNED && at < last && open && (in_c || !GONE) ->
		if
		:: in_c && !HAS_STAMP -> step = FAILED
		:: else ->
			if
			:: mutation == MARK_AT_END || mutation == DONE_FIRST
			:: else -> seen[at] = DONE; seen[at + 1] = TOKENED
			fi;
			at++; savepoint = savepoint || !in_c; step = BEFORE
		fi }
	/* consumer/transaction/ended.c:relmq__ended_resume. batch_time may end a batch after any message. */
	:: d_step { step == RETURNED ->
		if
		:: open && !GONE || HAS_STAMP -> open = 1; step = COMMITTING
		:: else -> named[at] = 1; step = FAILED
		fi }
	/* consumer/transaction/finish.c:build_commit */
	:: d_step { step == COMMITTING ->
		for (i : first .. last) {
			seen[i] = (i > at -> NONE : (i == at || mutation == MARK_AT_END -> DONE : seen[i]))
		};
		fenced = ASKS && mutation != SERVICE_UNFENCED;
		commit();
		printf("worker: commits and acks up to %d\n", at);
		first = at + 1; step = IDLE }
	/* consumer/transaction/ended.c:relmq__ended_keep_committed */
	:: d_step { step == FAILED ->
		roll_back();
		at = N;
		for (i : first .. last) { at = (row[i] == TOKENED -> i : at) };
		if
		:: at < N -> named[at] = 1; first = at; for (i : at .. last) { WRITE(i, NONE) }
		:: else
		fi;
		printf("worker: rolls back, and goes on with %d\n", first);
		step = IDLE }

	:: d_step { step != IDLE && MAY(CRASH) ->
		faults--;
		EACH { row[i] = (row[i] == TOKENED -> OLD_STAMP : row[i]) };
		roll_back();
		printf("worker: is killed\n");
		step = IDLE }
	od
}

/* A call may outlive its lease, or never arrive. */
proctype service()
{
end:
	if
	:: d_step { was_external && !locked && !served -> served = 1; effects[0]++; printf("service: commits\n") }
	:: skip
	fi
}

/* Checks the promises when no step is possible any more. */
proctype judge()
{
end:
	atomic { timeout -> d_step {
		EACH {
			lost = effects[i] == 0;
			assert(!lost || !(promises & LOST));
			doubled = effects[i] > 1;
			assert(!doubled || !(promises & DOUBLED));
			unnamed = doubled && !named[i];
			assert(!unnamed || !(promises & UNNAMED));
			repeated = doubled && !ended_by[i];
			assert(!repeated || !(promises & REPEATED))
		};
		skip } }
}

init {
	d_step {
		c_code {
			in_c = given("IN_C");
			was_external = given("WAS_EXTERNAL");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
		};
		EACH { WRITE(i, (was_external && i == 0 -> CLAIMED : NONE)) };
		step = IDLE
	};
	atomic {
		run worker();
		run service();
		run judge()
	}
}
