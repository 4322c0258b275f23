#!/usr/bin/env bash
#
# newest.sh - runs the tests that depend on a server's version against the newest servers (newest-servers.sh).
#
# Every test checks the broker's version, so that an older broker cannot stand in.

set -euo pipefail
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."

programs='consumer_life|indexes|migrate|outbox_writer|policies|reconcile|saga_coordinator|sql_changes|sql_values'
programs+='|quiet_faults|schema_differs|problem_probes|stalls|logins|sessions|dlx_parking|default_ids'
programs+='|own_database|databases|inbox_api|actions_limit'
programs+='|multi_query|sql_trips|transaction_trips|transaction_ends|batches|doorbell(_logs)?'
programs+='|credentials_(tokens|token_updates|bearer)'
programs+='|adopt(_steps|_full)?|admin_setup(_scripts)?|beside_(isolation|variables)|classic_queue'
programs+='|ladder'

root=$(tests/compat/newest-servers.sh)
export RELMQ_STACK_ROOT=$root RELMQ_TEST_BROKER_SINCE=40301
./dev test -R "^(integration\.($programs)|released\.0\.7\.0\.tiers_tiers)\$"

trap 'tests/support/stack.sh wipe build/dev/stack-native' EXIT
tests/support/with-stack.sh build/dev/stack-native /usr/bin/python3 -B -m unittest -v tests.released.test_tiers.Native
