% count.erl - for `rabbitmqctl eval`: how many messages each of the quorum queues Names in Vhost has, as a JSON object
% in base64. A queue has a count only if its leader and most of its members answer. Otherwise it has null.
Wait = 5000,
% During a rolling upgrade a queue keeps the state of an older machine, which the newest module may not read. The
% leader's node runs the query, so that node names its modules.
Machines = fun({_, Node}) ->
	Newest = rpc:call(Node, rabbit_fifo, version, [], Wait),
	[rpc:call(Node, rabbit_fifo, which_module, [Version], Wait) || Version <- lists:seq(Newest, 0, -1)]
end,
Ask = fun(Leader, Machine) -> ra:local_query(Leader, erlang:make_fun(Machine, query_messages_total, 1), Wait) end,
Total = fun(Leader) ->
	Next = fun(Machine, {error, _}) -> Ask(Leader, Machine); (_, Answer) -> Answer end,
	case Ask(Leader, rabbit_fifo) of
		{error, _} = Failed -> lists:foldl(Next, Failed, Machines(Leader));
		Answered -> Answered
	end
end,
Count = fun(Name) ->
	{ok, Queue} = rabbit_amqqueue:lookup(rabbit_misc:r(Vhost, queue, Name)),
	{ok, Members, Leader} = ra:members(amqqueue:get_pid(Queue), Wait),
	Up = [M || M <- Members, element(1, ra:members({local, M}, Wait)) =:= ok],
	true = 2 * length(Up) > length(Members),
	{ok, {_, Messages}, _} = Total(Leader),
	Messages
end,
Counts = [{Name, try Count(Name) catch _:_ -> null end} || Name <- Names],
base64:encode_to_string(iolist_to_binary(rabbit_json:encode(maps:from_list(Counts)))).
