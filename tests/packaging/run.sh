#!/usr/bin/env bash
#
# run.sh - releases the working tree from a scratch clone, checks the result, and installs it in fresh systems.
# Needs root. Compiles today's tree once and the first release once; the packages stay in build/packaging.
# DEB_BUILD_OPTIONS=noopt compiles faster.

set -euo pipefail
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
((EUID == 0)) || { echo "run.sh: the fresh systems need root: run this with sudo" >&2 && exit 2; }

tests/support/setup.sh build servers python package roots
out=$PWD/build/packaging
rm -rf "$out" && mkdir -p "$out"
passed=0 failed=0 skipped=0

# Adds the command's last line to the sum. A command that fails without such a line counts as one failure.
count() { # NAME COMMAND...
	local status=0 good wrong left
	"${@:2}" 2>&1 | tee "$out/$1.log" || status=1
	read -r good _ wrong _ left _ \
		< <(grep -aE '^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$' "$out/$1.log" | tail -n 1) ||
		good=0 wrong=1 left=0
	((wrong > 0)) || wrong=$status
	passed=$((passed + good)) failed=$((failed + wrong)) skipped=$((skipped + left))
}

count versions /usr/bin/python3 -B tests/packaging/test_versions.py
count site /usr/bin/python3 -B tests/packaging/test_site.py
count packages /usr/bin/python3 -B tests/packaging/test_packages.py
count roots tests/packaging/roots/run.sh "$out/new" "$out/old"
echo "$passed passed, $failed failed, $skipped skipped"
((failed == 0 && skipped == 0))
