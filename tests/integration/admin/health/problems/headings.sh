#!/usr/bin/env bash
# headings.sh SOURCE - the troubleshooting page has one entry for each rule, in the order of the table.
set -euo pipefail

rules=$(grep -oP '"\K[^"]+(?=", RELMQ__OF_)' "$1/admin/health/rules/rules.c")
headings=$(grep -oP '^### \K.*' "$1/docs/TROUBLESHOOTING.md")
diff -u --label rules.c --label TROUBLESHOOTING.md <(echo "$rules") <(echo "$headings")
