#!/usr/bin/env bash
#
# run.sh - fuzzes each target for a while, two at a time, starting from the kept inputs. Prints one line for each
# target, then the sum.

set -euo pipefail

usage() {
	cat <<'USAGE'
usage: run.sh [TARGET...] [--seconds N] [--seed N] [--keep]

  TARGET       a file below tests/fuzz/targets without folder and .c; all of them if none is named
  --seconds N  how long each runs (60)
  --seed N     of the changes to the inputs (a new one)
  --keep       then take what reaches new code into tests/fuzz/corpus, and leave out there what
               is not needed for it any more

An input that breaks something is left in build/fuzz/found, and the run fails. When the fault is
fixed, move the input into tests/fuzz/found/TARGET: the unit tests run the input from then on.
USAGE
}

root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
cd -- "$root"
kept=tests/fuzz
work=build/fuzz
seconds=60
keep=false
most=40 # inputs that are kept of a target
targets=()

# The malloc limit is high because a body size that a broker announces is reserved but not touched. The timeout is for
# one input.
flags=(-max_len=4096 -rss_limit_mb=2048 -malloc_limit_mb=8192 -timeout=30 -print_final_stats=1)

# Gives reports line numbers even without llvm-symbolizer.
export ASAN_OPTIONS=allow_addr2line=1${ASAN_OPTIONS:+:$ASAN_OPTIONS}

die() {
	printf 'fuzz: %s\n' "$*" >&2
	exit 2
}

program() { printf '%s/tests/fuzz/fuzz_%s' "$work" "$1"; }

# Prints the existing input folders of TARGET.
inputs() { # TARGET
	local dir
	for dir in "$work/corpus/$1" "$kept/corpus/$1" "$kept/found/$1"; do
		[[ ! -d $dir ]] || printf '%s\n' "$dir"
	done
}

fuzz() { # TARGET
	local log=$work/$1.log found=$work/found/$1- dirs status=0 runs covered saved fuzzer
	mkdir -p "$work/corpus/$1" "$work/found"
	mapfile -t dirs < <(inputs "$1")
	"$(program "$1")" "${flags[@]}" -max_total_time="$seconds" -artifact_prefix="$found" "${dirs[@]}" \
		>"$log" 2>&1 &
	fuzzer=$!
	# shellcheck disable=SC2064 # the pid must be expanded now
	trap "kill $fuzzer; exit 143" TERM
	wait "$fuzzer" || status=$?
	runs=$(sed -n 's/^stat::number_of_executed_units: *//p' "$log")
	covered=$(sed -nE 's/^#[0-9]+.* cov: ([0-9]+).* corp: ([0-9]+).*/\1 edges, \2 inputs/p' "$log" | tail -n 1)
	if ((status == 0)); then
		printf '%-10s ok      %9s runs, %s\n' "$1" "${runs:-0}" "${covered:-nothing covered}"
		return 0
	fi
	saved=$(sed -n 's/.*Test unit written to //p' "$log" | tail -n 1)
	printf '%-10s FAILED  %s\n' "$1" "$(grep -m 1 -E 'not so:|runtime error:|ERROR: ' "$log" || tail -n 1 "$log")"
	printf '           all of it: %s\n' "$log"
	[[ -z $saved ]] || printf '           again: %s %s\n' "$(program "$1")" "$saved"
	return 1
}

# Shrinks the corpus: finds a set of inputs with the full coverage, then keeps the best of that set.
merge() { # TARGET
	local all=$work/merged/$1 control=$work/$1.merge log=$work/$1.merge.log dirs files
	local merge=("$(program "$1")" "${flags[@]}" -set_cover_merge=1 -use_counters=0)
	rm -rf "$all" "$control"
	mkdir -p "$all/cover" "$all/ignored" "$all/kept"
	mapfile -t dirs < <(inputs "$1")
	{
		"${merge[@]}" "$all/cover" "${dirs[@]}" &&
			"${merge[@]}" -merge_control_file="$control" "$all/ignored" "$all/cover"
	} >"$log" 2>&1 || die "cannot merge $1: see $log"
	mapfile -t files < <(awk -v most="$most" -f "$kept/fewest.awk" "$control")
	((${#files[@]} > 0)) || die "cannot merge $1: nothing is reached"
	cp "${files[@]}" "$all/kept"
	rm -rf "${kept:?}/corpus/$1"
	mv "$all/kept" "$kept/corpus/$1"
	printf '%-10s keeps %s inputs\n' "$1" "${#files[@]}"
}

read_arguments() {
	while (($# > 0)); do
		case $1 in
		-h | --help)
			usage
			exit 0
			;;
		--seconds)
			[[ ${2:-} =~ ^[1-9][0-9]*$ ]] || die "--seconds needs a whole number"
			seconds=$2
			shift
			;;
		--seed)
			[[ ${2:-} =~ ^[1-9][0-9]*$ ]] || die "--seed needs a whole number above 0"
			flags+=("-seed=$2")
			shift
			;;
		--keep) keep=true ;;
		*)
			[[ -x $(program "$1") ]] || die "no target $1: see --help"
			targets+=("$1")
			;;
		esac
		shift
	done
	if ((${#targets[@]} == 0)); then
		mapfile -t targets < <(find "$work/tests/fuzz" -maxdepth 1 -name 'fuzz_*' -type f -perm -u+x |
			sed 's/.*fuzz_//' | sort)
	fi
}

# Nothing is left running, however this ends.
stop() {
	local left
	mapfile -t left < <(jobs -p)
	((${#left[@]} == 0)) || kill "${left[@]}" 2>/dev/null || true
}

main() {
	local failed=0 running=0 name
	read_arguments "$@"
	trap stop EXIT
	trap 'exit 130' INT
	trap 'exit 143' TERM
	for name in "${targets[@]}"; do
		if ((running == 2)); then
			wait -n || failed=$((failed + 1))
			running=$((running - 1))
		fi
		fuzz "$name" &
		running=$((running + 1))
	done
	for (( ; running > 0; running--)); do
		wait -n || failed=$((failed + 1))
	done
	if "$keep"; then
		for name in "${targets[@]}"; do
			merge "$name"
		done
	fi
	printf 'fuzz: %d targets for %d s each, %d failed\n' "${#targets[@]}" "$seconds" "$failed"
	((failed == 0))
}

main "$@"
