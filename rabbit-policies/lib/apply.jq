# apply.jq - the plan of apply.sh: for each policy a line of state, classic, name, pattern, apply-to, priority and
# definition. Or one line of "refused" and the reason. Follows policy.jq. $limits holds the operator's options.

# A value in the policy stays while it is longer than the longest handler. A policy overrides the nodes' own
# consumer_timeout, so a new value is never shorter than that.
def consumer_timeout: policy("work"; .queue).name as $name
	| (first($policies[] | select(.name == $name)) // {}).definition."consumer-timeout" as $now
	| if $have < 3012 or .unacked_ms == null or ($now != null and $now > (.handler_ms // 0)) then {}
		elif node_timeout == null then {"consumer-timeout": null}
		else {"consumer-timeout": ([.unacked_ms, node_timeout] | max)} end;

first("refused\u001f" + strangers($ladders[].queue)) // ($ladders[]
# A foreign classic queue keeps its own policy, because the broker applies none with a delivery-limit to it.
# A foreign quorum queue would lose its own policy, or the routing key of its dead letters, so it gets none.
| owners(.) as $owners | ("relmq.work." + .queue) as $work
| wanted_policies(.queue; consumer_timeout + $limits; if .foreign then .queue else null end)
| if .policy.name != $work or ($owners | IN(null, "classic")) then .
	elif any($policies[]; .name == $work) then .state = "unwanted"
	else .state = "foreign" end
| [.state, .classic // "", (.policy | .name, .pattern, ."apply-to", .priority, (.definition | tojson))]
| map(tostring) | join("\u001f"))
