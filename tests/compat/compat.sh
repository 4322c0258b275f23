#!/usr/bin/env bash
#
# compat.sh - tests this tree on other Debian releases (./dev compat).
#
# Each system is a folder that begins as a bare one. A run has its own processes and mounts, which end with the run.
# inside.sh holds the steps of a run.

set -euo pipefail
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."

usage() {
	cat <<'USAGE'
usage: ./dev compat [--fresh] [SYSTEM]...   build, tests, demo and fault run there, for tests/compat/README.md
       ./dev compat [--fresh] --in SYSTEM COMMAND...
                                            one command in that system's copy of this tree, e.g. ./dev demo

  SYSTEM   bookworm (Debian 12), trixie (Debian 13), sid (unstable, with Oracle's MySQL); all of them without one
  --fresh  make the system's folder anew; without it .stack/compat/SYSTEM is kept for the next time

It needs root, and downloads about 1 GB a system. Each takes an hour and more.
USAGE
}

folder=$PWD/.stack/compat
page=tests/compat/README.md
systems=(bookworm trixie sid)
declare -A title=([bookworm]="Debian 12" [trixie]="Debian 13" [sid]="Debian unstable")
declare -A database=([sid]=mysql) # systems that test Oracle's server and client library

say() { printf 'compat: %s\n' "$*"; }
die() {
	printf 'compat: %s\n' "$*" >&2
	exit 1
}

# shellcheck source=root.sh
. tests/compat/root.sh

adjust_root() { :; }

make_system() { # SYSTEM
	[[ -z $fresh ]] || rm -rf --one-file-system -- "${folder:?}/$1"
	mkdir -p -- "$folder"
	[[ -d $folder/$1 ]] || make_root "$folder/$1" "$1" --variant=minbase
}

# Keeps the build output and the file times, so that only changed files are compiled again.
copy_tree() { # SYSTEM
	local tree=$folder/$1/relmq
	mkdir -p -- "$tree"
	find "$tree" -mindepth 1 -maxdepth 1 ! -name build ! -name .stack -exec rm -rf -- {} +
	git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$tree"
	git init -q "$tree" && git -C "$tree" fetch -q "$PWD" HEAD # the tests build the releases from the history
}

enter() { # SYSTEM COMMAND...
	local root=$folder/$1 settings=("RELMQ_SETUP_DATABASE=${database[$1]:-mariadb}" HOME=/root "TERM=${TERM:-dumb}"
		LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin)
	shift
	cp -- /etc/resolv.conf "$root/etc/resolv.conf"
	write_hosts "$root"
	# Tests need a terminal, and the fault run a disk of its own: the machine's devices, with new terminals.
	# A test that makes a namespace needs a root that is a mount.
	# shellcheck disable=SC2016
	unshare --mount --pid --fork --kill-child bash -c '
		mount --bind "$0" "$0" && mount -t proc proc "$0/proc" &&
		mount --bind /dev "$0/dev" && mount -t tmpfs shm "$0/dev/shm" &&
		mount -t devpts -o newinstance,ptmxmode=0666,mode=0620 devpts "$0/dev/pts" &&
		exec chroot "$0" env -i "$@"' "$root" "${settings[@]}" /relmq/tests/compat/inside.sh "$@"
}

run_system() { # SYSTEM
	local result=$folder/$1/relmq/build/compat row
	make_system "$1"
	copy_tree "$1"
	rm -f -- "$result"
	enter "$1" || true # how each part ended is in the result
	[[ -f $result ]] || die "$1: did not come to its end"
	row="| ${title[$1]} |$(<"$result") $(date +%F), $commit |"
	awk -v start="| ${title[$1]} |" -v row="$row" 'index($0, start) == 1 { $0 = row } 1' "$page" >"$folder/page"
	cat -- "$folder/page" >"$page"
	say "$row"
	[[ $row != *FAILED* ]]
}

known() { [[ " ${systems[*]} " == *" $1 "* ]] || die "'$1' is none of: ${systems[*]}"; }

main() {
	local system fresh='' chosen=() failed=()
	((EUID == 0)) || die "it needs root, to make a system and to enter it"
	[[ ${1:-} != --fresh ]] || { fresh=yes && shift; }
	if [[ ${1:-} == --in ]]; then
		(($# > 2)) || die "--in SYSTEM COMMAND..."
		known "$2"
		make_system "$2"
		copy_tree "$2"
		enter "${@:2}"
		return
	fi
	for system in "$@"; do
		case $system in
		-h | --help) usage && return ;;
		--fresh) fresh=yes ;;
		*) known "$system" && chosen+=("$system") ;;
		esac
	done
	((${#chosen[@]} > 0)) || chosen=("${systems[@]}")
	commit=$(git describe --always --dirty) # before a result changes the tree
	for system in "${chosen[@]}"; do
		run_system "$system" || failed+=("$system")
	done
	((${#failed[@]} == 0)) || die "failed: ${failed[*]}"
}

main "$@"
