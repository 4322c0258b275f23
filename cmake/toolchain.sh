#!/usr/bin/env bash
#
# toolchain.sh - prints a PATH in which `cc` is GCC 16 or newer, and `cmake` is 4.4 or newer. It gets a tool that the
# machine lacks from conda-forge, once, into the user's cache. That needs no root, but Debian's python3-pip.
#
# toolchain.sh --ready - fails if the first form would have to fetch a tool.

set -euo pipefail

gcc_version=16 cmake_version=4.4
cache=${XDG_CACHE_HOME:-$HOME/.cache}/relmq

die() {
	printf 'toolchain: %s\n' "$*" >&2
	printf '%s\n' "$PATH" # or PATH=$(toolchain.sh) would leave a shell without one
	exit 1
}

at_least() { printf '%s\n' "$1" "$2" | sort --check=quiet --version-sort; } # WANTED FOUND

# A compiler that the user has chosen in CC is left to CMake's check.
has_gcc() { [[ -n ${CC:-} ]] || at_least "$gcc_version" "$(cc -E -P - <<<__GNUC__ 2>/dev/null)"; }
has_cmake() { at_least "$cmake_version" "$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p')"; }

# py-rattler is the conda project's library for installing packages. Unlike its programs, pip can get it.
install_package() { # FOLDER PACKAGE
	local work=$1.work
	rm -rf -- "$1" "$work"
	/usr/bin/python3 -m pip install --quiet --root-user-action=ignore --only-binary=:all: --target "$work" \
		py-rattler==0.30.2 || return
	PYTHONPATH=$work RATTLER_CACHE_DIR=$work/cache /usr/bin/python3 -B - "$1" "$2" <<-'PYTHON' || return
		import asyncio, sys, rattler
		folder, package = sys.argv[1:]
		async def main():
		    spec = package.format(platform=rattler.Platform.current())
		    records = await rattler.solve(["conda-forge"], [spec], virtual_packages=rattler.VirtualPackage.detect())
		    await rattler.install(records, folder, show_progress=False)
		asyncio.run(main())
	PYTHON
	rm -rf -- "$work"
}

# conda-forge's GCC builds for conda's own libraries. Here it must build for the system's, so that the programs run on
# any machine that has those: it gets the system's root and Debian's folders, and only sanitizers leave a run path.
offer_gcc() { # FOLDER
	local compiler=("$1"/bin/*-conda-linux-gnu-gcc) specs=("$1"/lib/gcc/*/"$gcc_version".*/specs)
	sed -i 's/%{!static:-rpath /%{fsanitize=*:-rpath /' "${specs[0]}"
	printf '\n*multilib:\n.:../lib:%s-linux-gnu ;\n\n' "$(uname -m)" >>"${specs[0]}"
	printf '#!/usr/bin/env bash\nexec %q --sysroot=/ "$@"\n' "${compiler[0]}" >"$1/offered/cc"
	chmod +x "$1/offered/cc"
	ln -s cc "$1/offered/gcc"
}

offer_cmake() { ln -s -t "$1/offered" ../bin/{cmake,ctest}; } # FOLDER

# Only the subfolder `offered` goes into PATH, so that no other program of the package hides the system's.
provide() { # gcc|cmake VERSION PACKAGE
	local folder=$cache/$1-$2
	PATH=$folder/offered:$PATH
	[[ ! -e $folder/complete ]] || return 0
	[[ $mode != --ready ]] || exit 1

	mkdir -p -- "$cache"
	exec 9>"$folder.lock"
	flock -w 1200 9 || die "another process has been making $folder for 20 minutes"
	[[ ! -e $folder/complete ]] || return 0

	printf 'toolchain: this machine has no %s %s; getting it from conda-forge into %s\n' "$1" "$2" "$folder" >&2
	install_package "$folder" "$3=$2" >&2 ||
		die "cannot get $1 $2: check the network and run the command again, or install $1 $2 yourself"
	mkdir -- "$folder/offered"
	"offer_$1" "$folder"
	touch -- "$folder/complete"
}

mode=${1:-}
[[ $* == ?(--ready) ]] || die "takes only --ready"
has_gcc || provide gcc "$gcc_version" 'gcc_impl_{platform}'
has_cmake || provide cmake "$cmake_version" cmake
[[ $mode == --ready ]] || printf '%s\n' "$PATH"
