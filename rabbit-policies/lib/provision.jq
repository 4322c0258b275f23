# provision.jq - the configuration from which relmq makes the permissions of provision.sh's accounts. Or "refused" and
# the reason. Follows policy.jq.

first("refused\u001f" + strangers($ladders[].queue))
// {consumer: {queues: [$ladders | reduce .[] as $next ([]; . - [$next] + [$next]) | .[] | {
	queue,
	partitions: (if has_partitions(.queue) then 2 else 1 end),
	bindings: (.bound // [] | unique | map({exchange: .})),
	handler: {kind: "sql", statements: ["DO 0"]}}]}}
