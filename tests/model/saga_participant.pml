/* saga_participant.pml - the part of saga.pml that runs the commands and undos of step i, as in
 * consumer/admission/. */

inline take_effect(i)
{
	doubled = did[i];
	assert(!doubled || !(promises & DOUBLED));
	did[i] = 1;
	printf("step %d: takes effect\n", i)
}

inline take_back(i)
{
	doubled = !STANDS(i);
	assert(!doubled || !(promises & DOUBLED));
	undid[i] = 1;
	printf("step %d: is taken back\n", i)
}

/* An external service keeps the id with its effect. */
inline serve(i)
{
	if
	:: !did[i] && !refuses[i] -> take_effect(i)
	:: else
	fi
}

/* The worker that had the command's row can no longer mark it, and tries its delivery again. */
inline take_row(i, state)
{
	stray[i] = stray[i] || worker[i] == CLAIMED;
	commands[i] = commands[i] + (worker[i] != IDLE);
	worker[i] = IDLE;
	row[i] = state
}

#define CLOSED(i) (row[i] == MARKED || row[i] == PREEMPTED)
#define TOO_OLD(i) (old[i] && mutation != OLD_COMMAND_RUNS)

/* consumer/admission/participant.c:relmq__participant_admit, then
 * consumer/transaction/transaction.c:run_single or consumer/inbox/lease.c:relmq__claim_take */
inline run_command(i, checks_inbox)
{
	if
	:: CLOSED(i) && checks_inbox && !TOO_OLD(i) -> printf("step %d: the command is a duplicate\n", i)
	:: else ->
		if
		:: TOO_OLD(i) -> answers[SAYS_FAILED + i] = 1; printf("step %d: the command is too old\n", i)
		:: !TOO_OLD(i) && !external -> take_effect(i); row[i] = MARKED; answers[SAYS_DONE + i]++
		:: else -> take_row(i, LEASED); worker[i] = CLAIMED; printf("step %d: claims the command\n", i)
		fi
	fi
}

#define MAY_REFUSE(i) (((hazards & REFUSAL) || OPTIONAL(i)) && !(IN_ORDER && CLOSED(i)))

proctype command_queue(byte i)
{
end_absent:
	!HAS_BIT(no_commands, i);
end:
	do
	:: d_step { commands[i] > 0 && !blocked[i] && row[i] != LEASED -> commands[i]--; run_command(i, 1) }
	/* consumer/worker/outcome.c:answer_failed */
	:: d_step { commands[i] > 0 && !blocked[i] && MAY_REFUSE(i) ->
		commands[i]--;
		answers[SAYS_FAILED + i] = 1;
		printf("step %d: gives the command up\n", i) }
	/* consumer/external/calls.c:relmq__calls_step, then consumer/external/settle.c:finish_together */
	:: d_step { worker[i] == CLAIMED -> serve(i); worker[i] = RAN }
	:: d_step { worker[i] == RAN -> worker[i] = IDLE; row[i] = MARKED; answers[SAYS_DONE + i]++ }
	:: d_step { stray[i] -> stray[i] = 0; serve(i) }

	/* hold_key: after RETRY, or behind another message of its key, the command waits in message_deferred. */
	:: d_step { hold_key && commands[i] > 0 -> commands[i]--; held[i] = 1; printf("step %d: is held\n", i) }
	:: d_step { held[i] && !blocked[i] && row[i] != LEASED ->
		held[i] = 0;
		run_command(i, mutation != HELD_UNCHECKED) }
	:: d_step { held[i] && !blocked[i] && MAY_REFUSE(i) -> held[i] = 0; answers[SAYS_FAILED + i] = 1 }
	:: d_step { MAY(BLOCKED) && hold_key && sent[i] && !blocked[i] -> faults--; blocked[i] = 1 }
	:: d_step { blocked[i] && OVER -> blocked[i] = 0 }

	:: d_step { MAY(TWICE) && commands[i] > 0 -> faults--; commands[i]++; printf("step %d: command twice\n", i) }
	:: d_step { MAY(PARKING) && commands[i] > 0 -> faults--; commands[i]--; parked_commands[i]++ }
	:: d_step { MAY(LOSS) && answers[SAYS_DONE + i] > 0 -> faults--; answers[SAYS_DONE + i]-- }
	:: d_step { MAY(CRASH) && worker[i] != IDLE ->
		faults--;
		worker[i] = IDLE;
		row[i] = BEGUN;
		commands[i]++;
		printf("step %d: the consumer is killed\n", i) }
	:: d_step { MAY(SLEEP) && row[i] == LEASED -> faults--; row[i] = BEGUN; printf("step %d: lease ends\n", i) }
	:: d_step { MAY(NO_ANSWER) && worker[i] == CLAIMED -> faults--; take_row(i, BEGUN) }
	od
}

/* consumer/delivery/saga_answer.c:make_id. The coordinator's inbox would drop a second answer with one id. */
inline answer_undo(i, says)
{
	answers[says + i] = answers[says + i] || !answered[i] && (backed_up || !PAST_UNDO(i));
	answered[i] = mutation == ONE_ANSWER_ID
}

/* consumer/inbox/preempt.c:relmq__preempt_write */
inline claim_command(i)
{
	if
	:: i != OWN && !CLOSED(i) && mutation != NO_CLAIM -> take_row(i, (told[i] -> MARKED : PREEMPTED))
	:: else
	fi
}

#define MAY_BEGIN(i) ((row[i] != LEASED || mutation == NO_WAIT) && !(blocked[i] && mutation == UNDO_HAS_KEY))
#define COMMAND_UNKNOWN(i) (i != OWN && old[i] && row[i] == NONE && !told[i] && mutation != GUESS_COMMAND)
#define UNKNOWN(i) (COMMAND_UNKNOWN(i) || old_undo[i] && mutation != GUESS_UNDO)
#define WAS_DONE(i) (i == OWN || row[i] == MARKED || told[i])

inline finish_undo(i)
{
	undo_row[i] = 1;
	answer_undo(i, SAYS_UNDONE)
}

/* consumer/admission/participant.c:decide_by_command. The claim commits before the undo's handler runs. */
inline admit_undo(i)
{
	if
	:: WAS_DONE(i) || external && mutation != ONLY_IF_MARKED || mutation == ALWAYS_UNDO -> undoer[i] = CLAIMED
	:: else -> printf("step %d: nothing to undo\n", i); finish_undo(i)
	fi;
	claim_command(i)
}

inline park_undo(i)
{
	undos[i]--;
	parked_undos[i] = 1;
	answer_undo(i, SAYS_UNDO_FAILED);
	printf("step %d: parks the undo\n", i)
}

proctype undo_queue(byte i)
{
end_absent:
	!HAS_BIT(no_undos, i);
end:
	do
	/* consumer/admission/participant.c:decide_undo */
	:: d_step { undos[i] > 0 && !undo_row[i] && undoer[i] == IDLE && MAY_BEGIN(i) && !UNKNOWN(i) ->
		undos[i]--;
		admit_undo(i) }
	:: d_step { undos[i] > 0 && !undo_row[i] && UNKNOWN(i) -> park_undo(i) }
	:: d_step { undos[i] > 0 && undo_row[i] ->
		undos[i]--;
		if
		:: mutation != ANSWERED_ONCE -> answer_undo(i, SAYS_UNDONE)
		:: else
		fi }
	/* consumer/transaction/transaction.c:run_single. A skip may have taken the undo's id meanwhile. */
	:: d_step { undoer[i] == CLAIMED && !external && !undo_row[i] ->
		undoer[i] = IDLE;
		take_back(i);
		finish_undo(i) }
	:: d_step { undoer[i] == CLAIMED && undo_row[i] -> undoer[i] = IDLE }
	/* consumer/external/calls.c:relmq__calls_step, then consumer/external/settle.c:finish_together */
	:: d_step { undoer[i] == CLAIMED && external && !undo_row[i] ->
		undid[i] = did[i];
		refuses[i] = remembers && mutation != SERVICE_FORGETS;
		undoer[i] = RAN;
		printf("step %d: the service undoes what it finds\n", i) }
	:: d_step { undoer[i] == RAN -> undoer[i] = IDLE; finish_undo(i) }
	/* consumer/admission/participant.c:decide_all */
	:: d_step { skip_orders[i] > 0 && undoer[i] != RAN && MAY_BEGIN(i) ->
		skip_orders[i]--;
		if
		:: mutation != SKIP_UNCLAIMED -> claim_command(i); undo_row[i] = 1
		:: else
		fi;
		answer_undo(i, SAYS_UNDONE) }

	:: d_step { MAY(TWICE) && undos[i] > 0 -> faults--; undos[i]++; printf("step %d: undo twice\n", i) }
	:: d_step { MAY(PARKING) && undos[i] > 0 -> faults--; park_undo(i) }
	:: d_step { MAY(PARKING) && undoer[i] != IDLE -> faults--; undoer[i] = IDLE; undos[i]++; park_undo(i) }
	:: d_step { MAY(LOSS) && answers[SAYS_UNDONE + i] > 0 -> faults--; answers[SAYS_UNDONE + i]-- }
	:: d_step { MAY(CRASH) && undoer[i] != IDLE -> faults--; undoer[i] = IDLE; undos[i]++ }

	/* Time passes, and consumer/worker/purge.c:purge_page deletes the two rows in any order. The margin of
	 * consumer/admission/participant.c:find_horizon keeps the purge from a message that is admitted. */
	:: d_step { MAY(FORGET) && (sent[i] && !old[i] || sent_undo[i] && !old_undo[i]) ->
		faults--;
		old[i] = 1;
		old_undo[i] = sent_undo[i];
		printf("step %d: inbox_retention passes\n", i) }
	:: d_step { old[i] && row[i] != NONE && worker[i] == IDLE -> row[i] = NONE; printf("step %d: id purged\n", i) }
	:: d_step { old_undo[i] && undo_row[i] && undoer[i] == IDLE -> undo_row[i] = 0 }
	od
}
