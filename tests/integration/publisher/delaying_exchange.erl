% delaying_exchange.erl - an exchange type "x-delayed-message" for tests, since no distribution has the plugin.
%
% It does what matters to a publisher: a message with a positive x-delay is routed nowhere, so the broker returns it,
% and is routed by the type in x-delayed-type when it is due. It keeps the message only in a process.
-module(delaying_exchange).
-behaviour(rabbit_exchange_type).
-export([description/0, serialise_events/0, route/2, route/3, validate/1, validate_binding/2, create/2, delete/2,
         delete/3, policy_changed/2, add_binding/3, remove_bindings/3, assert_args_equivalence/2, info/1, info/2]).

description() -> [{description, <<"delays">>}].
serialise_events() -> false.
validate_binding(_, _) -> ok.
policy_changed(_, _) -> ok.
create(_, _) -> ok.
delete(_, _) -> ok.
delete(_, _, _) -> ok.
add_binding(_, _, _) -> ok.
remove_bindings(_, _, _) -> ok.
assert_args_equivalence(Exchange, Arguments) -> rabbit_exchange:assert_args_equivalence(Exchange, Arguments).
info(_) -> [].
info(_, _) -> [].

validate(Exchange) ->
    case rabbit_misc:table_lookup(element(7, Exchange), <<"x-delayed-type">>) of
        {_, <<"direct">>} -> ok;
        _ -> rabbit_misc:protocol_error(precondition_failed, "x-delayed-type must be direct", [])
    end.

% RabbitMQ 3.12 and earlier, with the records delivery, basic_message, content and P_basic.
route(Exchange, Delivery) ->
    Message = element(5, Delivery),
    Headers = element(4, element(3, rabbit_binary_parser:ensure_content_decoded(element(4, Message)))),
    Delay = if is_list(Headers) -> rabbit_misc:table_lookup(Headers, <<"x-delay">>); true -> undefined end,
    Unconfirmed = rabbit_basic:delivery(false, false, Message, undefined),
    route_after(Delay, Exchange, element(3, Message),
                fun(Names) -> rabbit_queue_type:deliver(rabbit_amqqueue:lookup(Names), Unconfirmed, stateless) end).

route(Exchange, Message, _Options) ->
    route_after(mc:x_header(<<"x-delay">>, Message), Exchange, mc:routing_keys(Message),
                fun(Names) -> rabbit_queue_type:deliver(targets(Names), Message, #{}, stateless) end).

targets(Names) ->
    case erlang:function_exported(rabbit_db_queue, get_targets, 1) of
        true -> rabbit_db_queue:get_targets(Names);
        false -> rabbit_amqqueue:lookup_many(Names)
    end.

route_after(Header, Exchange, Keys, Deliver) ->
    Matches = fun(Binding) -> lists:member(element(3, Binding), Keys) end,
    Bound = fun() -> rabbit_router:match_bindings(element(2, Exchange), Matches) end,
    case milliseconds(Header) of
        Delay when Delay > 0, Delay < 1 bsl 32 -> spawn(fun() -> timer:sleep(Delay), Deliver(Bound()) end), [];
        _ -> Bound()
    end.

milliseconds({_, Text}) when is_binary(Text) -> binary_to_integer(Text);
milliseconds({_, Number}) when is_number(Number) -> trunc(Number);
milliseconds(_) -> 0.
