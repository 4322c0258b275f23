/* returns.pml - the order of one key while consumers come and go, with the broker's real order of returned messages: it
 * sorts what one consumer returns, and puts that behind earlier returns that still wait. Any standby may become active.
 *
 * Three processes are replaced by others that want another prefetch, and the active one may move the key to
 * message_deferred. README.md explains steps, hazards and the references to functions. */

c_decl {
static int given(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? atoi(value) : 0;
}
}

#define N 5
#define PROCESSES 3
#define NOBODY 3
hidden byte before, after; /* the prefetch that old and new processes want */
hidden short hazards;
hidden byte mutation;
byte faults;

#define CRASH 1           /* the active consumer is killed or yields, and subscribes again */
#define ROLLBACK 2        /* an old process replaces a new one */
#define BLOCKED 4         /* the first message's call hangs, and the key moves to the table */
#define MAY(hazard) ((hazards & hazard) && faults > 0)

hidden byte promises;
#define LOST 1
#define LATE 2
#define STUCK 4           /* the row ends with the highest wanted value, and every subscription has it */
hidden byte lost, late, stuck;

#define OWN_PREFETCH 1    /* each process subscribes with the value of its configuration */
#define FALLS_AT_ONCE 2   /* the row falls while a consumer has more messages than the new value */
#define NOT_RENEWED 3     /* a standby keeps its old subscription */
#define CALL_HAS_NO_ROW 4 /* the message that is in a call stays out of the table */
#define LIST_IGNORED 5    /* only a queue that holds keys follows its lists */

chan returned = [N] of { byte };
chan hand = [N] of { byte };   /* of the active consumer, in the order of delivery */
chan sorted = [N] of { byte };
chan list = [N] of { byte };   /* in message_deferred */
byte fresh;                    /* the first message that was never delivered */
byte consumer = NOBODY;
byte wants[PROCESSES], has[PROCESSES];
byte row;
byte effects;                  /* how many */
bit done[N];
bit in_call;                   /* the first of `hand` is in the call during which its key has moved */
hidden byte m, i;

#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define WANTED MAX(wants[0], MAX(wants[1], wants[2]))
#define AGREED(p) (mutation == OWN_PREFETCH -> wants[p] : row)
#define IS_RENEWED(p) (p == consumer || has[p] == AGREED(p) || mutation == NOT_RENEWED)
/* The broker fills a consumer at once. Standbys renew within seconds, and so long no consumer leaves:
 * consumer/receive/leaving.c:relmq__channel_may_release waits, and a kill in that time is not modelled. */
#define IS_FILLED (consumer != NOBODY && (len(hand) >= has[consumer] || len(returned) == 0 && fresh == N))
#define IS_STEADY (IS_FILLED && IS_RENEWED(0) && IS_RENEWED(1) && IS_RENEWED(2))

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
	if
	:: list ?? [eval(m)]
	:: else -> list ! m
	fi
}

/* consumer/worker/agreement_values.c:agree_on_prefetch raises the row before the process subscribes. */
inline subscribe_again(p)
{
	do
	:: p == consumer && len(hand) > 0 -> hand ? m; sorted !! m
	:: p == consumer && len(hand) == 0 && len(sorted) > 0 -> sorted ? m; returned ! m
	:: p == consumer && len(hand) + len(sorted) == 0 -> consumer = NOBODY; in_call = 0
	:: else -> break
	od;
	row = MAX(row, wants[p]);
	has[p] = AGREED(p);
	printf("process %d: subscribes with %d\n", p, has[p])
}

proctype process(byte p)
{
end:
	do
	:: d_step { consumer == NOBODY && IS_RENEWED(0) && IS_RENEWED(1) && IS_RENEWED(2) ->
		consumer = p;
		printf("process %d: is active\n", p) }
	:: d_step { IS_STEADY && wants[p] != after -> wants[p] = after; subscribe_again(p) }
	:: d_step { IS_STEADY && MAY(ROLLBACK) && wants[p] != before -> faults--; wants[p] = before; subscribe_again(p) }
	:: d_step { IS_STEADY && MAY(CRASH) && p == consumer -> faults--; subscribe_again(p) }
	/* consumer/receive/leaving.c:follow_agreement */
	:: d_step { !IS_RENEWED(p) || IS_FILLED && p == consumer && len(hand) == 0 && has[p] != AGREED(p) ->
		subscribe_again(p) }
	od
}

proctype queue()
{
end:
	do
	:: d_step { consumer != NOBODY && !IS_FILLED && len(returned) > 0 -> returned ? m; hand ! m }
	:: d_step { consumer != NOBODY && !IS_FILLED && len(returned) == 0 -> hand ! fresh; fresh++ }
	/* consumer/worker/agreement_values.c:may_fall_to */
	:: d_step { IS_STEADY && row > WANTED && (len(hand) <= WANTED || mutation == FALLS_AT_ONCE) ->
		row = WANTED;
		printf("the row falls to %d\n", row) }
	/* consumer/worker/lists.c:relmq__lists_join */
	:: d_step { IS_FILLED && len(hand) > 0 ->
		hand ? m;
		if
		:: len(list) > 0 && !in_call && mutation != LIST_IGNORED -> append()
		:: else -> take_effect()
		fi;
		in_call = 0 }
	/* consumer/worker/defer.c:move_keys: the others are acked, and the first stays in its call */
	:: d_step { IS_FILLED && MAY(BLOCKED) && len(hand) > 1 && len(list) == 0 ->
		faults--;
		hand ? i;
		m = i;
		if
		:: mutation != CALL_HAS_NO_ROW -> append()
		:: else
		fi;
		do
		:: len(hand) > 0 -> hand ? m; append()
		:: else -> break
		od;
		hand ! i;
		in_call = 1;
		printf("the key moves to the table\n") }
	/* consumer/held_keys/scheduler_scan.c:take_due; the first row waits for the claim of the open call */
	:: d_step { len(list) > 0 && !in_call -> list ? m; take_effect() }
	od
}

proctype judge()
{
end:
	atomic { timeout ->
		lost = effects != N;
		assert(!lost || !(promises & LOST));
		stuck = row != after || has[0] != row || has[1] != row || has[2] != row;
		assert(!stuck || !(promises & STUCK)) }
}

init {
	d_step {
		c_code {
			before = given("BEFORE");
			after = given("AFTER");
			hazards = given("HAZARDS");
			mutation = given("MUTATION");
			promises = given("PROMISES");
			now.faults = given("FAULTS");
		};
		for (i : 0 .. PROCESSES - 1) {
			wants[i] = before;
			has[i] = before
		};
		row = before
	};
	atomic {
		run process(0);
		run process(1);
		run process(2);
		run queue();
		run judge()
	}
}
