# narrowing.jq - one line if provision.sh would take a queue or an exchange from an account that exists. $wanted has the
# new permissions by account. Follows policy.jq.

def patterns: .configure, .write, .read;
def allows($name): any(patterns; . as $pattern | $name | try test($pattern) catch true);

# The names with which a pattern's alternatives begin. Their queues need not exist yet.
def names: scan("(?:^|[|])[(^]*((?:\\\\.|[^\\\\^$|?*+.()\\[\\]{}])+)")[0]
	| gsub("\\\\x20"; " ") | gsub("\\\\x7c"; "|") | gsub("\\\\(?<c>.)"; .c);

first($broker.permissions | in_vhost[] | select(.user | in($wanted)) | . as $now
	| [(patterns | names), ($broker.queues, $broker.exchanges | in_vhost[].name)]
	| map(select(. as $name | ($now | allows($name)) and (any($wanted[]; allows($name)) | not)))
	| unique | select(. != [])
	| "account \($now.user) would lose its permissions on \(.[:3] | join(", "))"
		+ if length > 3 then ", ..." else "" end)
