#!/usr/bin/env bash
#
# test_run.sh - a second benchmark leaves the servers of the first alone. A folder stands in for the servers.
set -euo pipefail
tree=$(mktemp -d)
trap 'rm -rf -- "$tree"' EXIT
mkdir -p "$tree"/tests/{bench,support}
cp -- "$(dirname -- "${BASH_SOURCE[0]}")/../run.sh" "$tree/tests/bench"
cd -- "$tree"

script() { install /dev/stdin "$1" <<<"#!/bin/sh -e"$'\n'"$(cat)"; }
script tests/support/stack.sh <<'SH'
case $1 in
up) mkdir -p "$2" && touch "$2/env" ;;
wipe) rm -rf "$2" ;;
esac
SH
script tests/bench/bench-idle <<'SH'
basename "$RELMQ_STACK_DIR"
SH
script tests/bench/bench-relay <<'SH'
env -u RELMQ_STACK_DIR tests/bench/run.sh idle
ls "$RELMQ_STACK_DIR"
SH

unset RELMQ_STACK_DIR
export RELMQ_BUILD_DIR=$tree
tests/bench/run.sh relay | diff - <(printf '%s\n' bench.2 env)
tests/bench/run.sh idle | diff - <(echo bench)
[[ ! -e .stack/bench && ! -e .stack/bench.2 ]]
