#!/usr/bin/env bash
#
# newest.sh - runs the tests that depend on a server's version against the newest servers (newest-servers.sh).
#
# On an older broker the tests of native retry only check that native retry is refused. So here every test checks the
# broker's version, and each test with "native" in its name must pass.

set -euo pipefail
shopt -s globstar
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."

native='^Test\((\w+), (\w*native\w*)'
programs='consumer_life|indexes|migrate|outbox_writer|policies|reconcile|saga_coordinator|sql_changes|sql_values'
programs+='|quiet_faults|schema_differs|problem_probes|stalls|logins|sessions|dlx_parking|default_ids'
programs+='|own_database|databases|inbox_api|actions_limit'
programs+='|multi_query|sql_trips|transaction_trips|transaction_ends|batches|doorbell(_logs)?'
programs+='|credentials_(tokens|token_updates|bearer)'
programs+='|adopt(_steps|_full)?|admin_setup(_scripts)?|beside_(isolation|variables)|classic_queue'
programs+="|$(grep -lE "$native" tests/integration/**/test_*.c | sed 's/.*\/test_//; s/\.c$//' | paste -s -d '|')"

root=$(tests/compat/newest-servers.sh)
RELMQ_STACK_ROOT=$root RELMQ_TEST_BROKER_SINCE=40301 ./dev test -R "^integration\.($programs)\$"

while read -r name; do
	if ! grep -qF "[PASS] $name:" build/dev/test.log; then
		echo "newest: $name did not run; see build/dev/test.log" >&2
		exit 1
	fi
done < <(sed -nE "s/$native.*/\1::\2/p" tests/integration/**/test_*.c)
