#!/usr/bin/env bash
# policy_files.sh - each key of rabbit-policies/*.json says what it is for, what happens without it, and which
# test proves it; that test exists, and the table of README.md knows the key.
set -euo pipefail
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../../.."

failed=0
wrong() {
	printf '%s\n' "$*"
	failed=1
}

checked=0
while IFS=$'\x1f' read -r file key proof whole; do
	checked=$((checked + 1))
	[[ $whole == true ]] || wrong "$file: $key: why, or what happens else, is missing"
	grep -qrFw "Test(${proof%%/*}, ${proof#*/}" tests --include='*.c' ||
		grep -qrFw "def test_${proof#*/}" tests --include="test_${proof%%/*}.py" ||
		wrong "$file: $key: there is no test $proof"
	grep -qF "\`${key#x-}\`" rabbit-policies/README.md || grep -qF "\`$key\`" rabbit-policies/README.md ||
		wrong "$file: $key: README.md does not know it"
done < <(jq -r '
	(input_filename | split("/")[-1]) as $file
	| (.definition, .arguments, .forbidden) | to_entries[]
	| [$file, .key, .value.test // "none/none",
		((.value.why // "") != "" and (.value | has("value") | not) or (.value.else // "") != "")]
	| map(tostring) | join("\u001f")' rabbit-policies/*.json)
((checked > 20)) || wrong "only $checked keys were found"
printf '%s keys checked\n' "$checked"
exit "$failed"
