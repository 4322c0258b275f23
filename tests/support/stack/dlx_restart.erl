% dlx_restart.erl - keeps a node from restarting a crashed dead-letter worker. The node runs this file before it boots,
% because a test may delete a recovered queue as soon as the node answers.
%
% Each queue that dead-letters at least once has such a worker. If the queue is deleted within milliseconds of getting
% its leader, the worker may crash, and so does each restart. The workers' supervisor then ends for good, and the node
% answers each declaration of such a queue with error 541. On a node without that supervisor this file does nothing.
%
% The boot and each `rabbitmqctl start_app` start a new supervisor, so a process stays behind and changes each new one.

Children = 4, % the place of the field in OTP's record of a supervisor
RestartType = 5, % the place of the field in OTP's record of a child
NeverRestart = fun(State) ->
    {[Id], Specs} = element(Children, State),
    setelement(Children, State, {[Id], Specs#{Id := setelement(RestartType, map_get(Id, Specs), temporary)}})
end,
ChangeEach = fun Again() ->
    Monitor = monitor(process, rabbit_fifo_dlx_sup),
    catch sys:replace_state(rabbit_fifo_dlx_sup, NeverRestart, infinity),
    receive {'DOWN', Monitor, _, _, _} -> timer:sleep(20) end,
    Again()
end,
code:which(rabbit_fifo_dlx_sup) =/= non_existing andalso spawn(ChangeEach).
