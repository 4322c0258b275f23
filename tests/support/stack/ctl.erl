% ctl.erl - runs the calls of rabbitmqctl in one lasting VM, because a start of the tool costs twenty times as much as
% its work. The code that runs is the installed tool's own. ctl.sh starts this VM, whose home is the variable CTL_DIR.
%
% Each line in the pipe `calls` names a folder with the file `arguments`. The call writes the files `out`, `err`
% and `status` there, and then a line into the pipe `wake`. Calls run side by side.

Home = os:getenv("CTL_DIR"),
{ok, Sections} = escript:extract(hd(init:get_plain_arguments()), []),
{ok, Files} = zip:extract(proplists:get_value(archive, Sections), [{cwd, filename:join(Home, "code")}]),
ok = code:add_pathsa(lists:usort([filename:dirname(File) || File <- Files])),
{ok, _} = application:ensure_all_started(elixir),
application:load(rabbitmqctl),
% In RabbitMQ 4 the function `main` halts the VM, and `main1` does the work.
Main = hd([Name || Name <- [main1, main], lists:member({Name, 1}, 'Elixir.RabbitMQCtl':module_info(exports))]).

% A VM has one standard error. A writer's group leader, which is its call's `out`, tells whose text it is.
Errors = ets:new(errors, [public]),
Usual = whereis(standard_error),
unregister(standard_error),
register(standard_error, spawn(fun Route() ->
    receive {io_request, From, _, _} = Request ->
        case [Err || {_, Out} <- [process_info(From, group_leader)], {_, Err} <- ets:lookup(Errors, Out)] of
            [Own] -> Own ! Request;
            [] -> Usual ! Request
        end
    end,
    Route()
end)).

Call = fun(Folder) ->
    [{ok, Out}, {ok, Err}] = [file:open(filename:join(Folder, Name), [write, {encoding, utf8}]) || Name <- [out, err]],
    {ok, Text} = file:read_file(filename:join(Folder, arguments)),
    ets:insert(Errors, {Out, Err}),
    {_, Monitor} = spawn_monitor(fun() ->
        group_leader(Out, self()),
        'Elixir.RabbitMQCtl':Main(lists:droplast(binary:split(Text, <<0>>, [global])))
    end),
    Status = receive
        {'DOWN', Monitor, _, _, {shutdown, Code}} -> Code;
        {'DOWN', Monitor, _, _, Why} -> io:format(Err, "Error: ~p~n", [Why]), 1
    end,
    ets:delete(Errors, Out),
    [ok, ok] = [file:close(Out), file:close(Err)],
    {ok, Pipe} = file:open(filename:join(Folder, wake), [read, write, raw]), % never waits for a reader
    ok = file:write_file(filename:join(Folder, status), integer_to_list(Status)),
    file:write(Pipe, "\n")
end,
{ok, Calls} = file:open(filename:join(Home, calls), [read, write, raw]),
% The first call finds the tool's commands, and two calls must not do that at once.
spawn_monitor(fun() -> 'Elixir.RabbitMQCtl':Main([<<"version">>]) end),
receive {'DOWN', _, _, _, _} -> ok end,
(fun Serve(Line) ->
    case file:read(Calls, 1) of
        {ok, "\n"} -> spawn(fun() -> Call(filename:join(Home, Line)) end), Serve("");
        {ok, Byte} -> Serve(Line ++ Byte)
    end
end)("").
