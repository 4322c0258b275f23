# sharing.jq - one line if provision.sh would take another service's account, or share a queue with another service.
# $wanted has the new permissions by account, and $same_name is --same-name. Follows policy.jq. The script of
# `relmq setup --print broker` has the same rules.

def opens($name): any(.configure, .read; . as $pattern | . != "" and ($name | try test($pattern) catch true));
def service_of($user): first($broker.users[] | select(.name == $user) | .tags | tostring
	| capture("relmq-service-(?<name>[^\", ]+)").name) // null;

def taken_accounts: $wanted | keys[] | service_of(.) as $service | select($service)
	| "account \(.) belongs to the service \($service): run the script of `relmq setup --print broker` for it,"
		+ " or give another --prefix";

# An account without a service's tag that may use the parking queue too is an operator's, or one of provision.sh.
def opened_to_others: $ladders[] as {$queue, $foreign}
	| $broker.permissions | in_vhost[] | select((.user | in($wanted) | not) and opens($queue))
	| service_of(.user) as $service
	| if opens($queue + ".parked") then select($service)
			| "queue \($queue) belongs to the service \($service), whose account \(.user) may use it"
		else select($same_name == "" and ($service or ($foreign | not)))
			| "account \(.user) could use the queue \($queue) by a permission that seems meant for an exchange:"
				+ " rename one, or add --same-name" end;

# Another service's queue need not exist yet: then its policy or an account's right on its parking queue shows it.
def opened_to_us: select($same_name == "") | ($ladders[].bound[]?, $exchanges[])
	| select(IN($ladders[].queue) | not) | . as $name
	| select(any($wanted[]; opens($name)))
	| select(any($queues[]; .name == $name) or any($policies[]; .name == "relmq.work." + $name)
		or any($broker.permissions | in_vhost[]; opens($name + ".parked") and (opens($name + ".other") | not)))
	| "the permissions on exchange \(.) would also open the queue \(.): rename one, or add --same-name";

first(taken_accounts, opened_to_others, opened_to_us)
