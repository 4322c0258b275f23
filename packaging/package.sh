#!/usr/bin/env bash
#
# package.sh - builds the Debian packages from a copy of the source, and checks them with lintian.

set -euo pipefail
shopt -s inherit_errexit
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
# shellcheck source=common.sh
. packaging/common.sh
umask 022

usage() {
	cat <<'USAGE'
usage: ./dev package [--commit COMMIT] [--print-version]

Builds relmq, librelmq0 and librelmq-dev from the working tree into build/package. Needs no root.

  --commit COMMIT  build that commit instead, into build/package-HASH; d681088 is the first release
  --print-version  print the version that the packages would get, and build nothing
USAGE
}

version_of_source() {
	local number changes now
	number=$(header_version <include/relmq/version.h)
	now=$(date -u +%Y%m%d%H%M%S)
	if [[ -n $commit ]]; then
		number=$(git show "$commit:include/relmq/version.h" | header_version)
		package_version "$commit" "$number"
	elif [[ -e .git ]]; then
		changes=$(git --no-optional-locks status --porcelain --untracked-files=normal)
		git rev-parse -q --verify HEAD >/dev/null ||
			die "this branch has no commit yet, and the packages' version names one: run git add -A and git commit"
		echo "$(package_version HEAD "$number")${changes:++edited$now}"
	elif [[ -e debian/changelog ]]; then
		dpkg-parsechangelog -S Version
	else
		echo "$number~copy$now"
	fi
}

time_of_source() {
	if [[ $version == *edited* || ! -e .git ]]; then date +%s; else commit_time "${commit:-HEAD}"; fi
}

source_as_tar() {
	if [[ -n $commit ]]; then
		git_archive "$commit"
	elif [[ -e .git ]]; then
		comm -z -23 <(git ls-files -z --cached --others --exclude-standard | sort -zu) \
			<(git ls-files -z --deleted | sort -zu) | tar -c --null -T -
	else
		tar -c --anchored --exclude=./build --exclude=./.stack .
	fi
}

prepare_source() {
	mkdir "$source"
	source_as_tar | tar -x -C "$source" --touch --no-same-owner --no-same-permissions
	if [[ $version == 0.1.0 ]]; then # the first release has no packaging of its own
		cp -r debian "$source"
		sed -i '/^ /{/ 0\.1\.0$/!d}' "$source/debian/librelmq0.symbols"
	fi
	[[ -e $source/debian/control ]] || die "${commit:0:7} has no debian/control: take a later commit, or $first_release"
	if [[ -e .git || ! -e debian/changelog ]]; then
		debian_changelog "$version" "$(time_of_source)" <"$source/debian/control" >"$source/debian/changelog"
	fi
}

# The profile tells dpkg that GCC and CMake are those in PATH, which need not come from packages.
compile() {
	echo "package: building $version (log: $out.log)"
	if ! env -C "$source" DEB_BUILD_OPTIONS="noautodbgsym ${DEB_BUILD_OPTIONS:-}" \
		dpkg-buildpackage --build=binary --no-sign --no-pre-clean --build-profiles=pkg.relmq.own-toolchain \
		>"$out.log" 2>&1; then
		tail -n 40 "$out.log" >&2
		die "the build failed: see $out.log"
	fi
}

check() {
	echo "package: running lintian"
	XDG_CACHE_HOME=$TMPDIR lintian --no-cfg --no-user-dirs --allow-root --fail-on error,warning "$out.work"/*.deb ||
		die "lintian refuses the packages in $out.work: fix the cause, or give a reason in debian/*lintian-overrides"
}

commit='' out=build/package print_version=false
while (($# > 0)); do
	case $1 in
	--commit)
		(($# > 1)) || { usage >&2 && exit 2; }
		[[ -e .git ]] || die "--commit needs the history: run it in a clone"
		commit=$(git rev-parse -q --verify --end-of-options "$2^{commit}") ||
			die "git finds no commit '$2': check the name, or fetch the whole history"
		out=build/package-${commit:0:7}
		shift
		;;
	--print-version) print_version=true ;;
	-h | --help) usage && exit ;;
	*) usage >&2 && exit 2 ;;
	esac
	shift
done

if [[ -e .git ]] && is_shallow; then
	echo "package: this clone is shallow, so the version may sort too low: run git fetch --unshallow" >&2
fi
version=$(version_of_source)
if $print_version; then
	echo "$version"
	exit
fi

claim "$out"
PATH=$(cmake/toolchain.sh)
source=$out.work/relmq
export TMPDIR=$PWD/$out.work/tmp
mkdir "$TMPDIR"
prepare_source
compile
[[ $version == 0.1.0 ]] || check # the first release has no man pages
mv "$out.work"/*.deb "$out.work/result"
deliver "$out"
