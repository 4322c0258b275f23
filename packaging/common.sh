# shellcheck shell=bash
#
# What package.sh and release.sh share: versions, and the folder of a result. Source it at the top of the tree.

first_release=d681088
untagged_releases=("0.1.0 $first_release" '0.2.0 b3bc83a' '0.3.0 79f4b5a' '0.4.0 3591330' '0.5.0 89ca597'
	'0.6.0 6963f41' '0.7.0 8dbfce2')
release_number='(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)'

die() {
	printf '%s: %s\n' "$(basename "$0" .sh)" "$*" >&2
	exit 1
}

# Reads version.h from standard input.
header_version() { sed -nE 's/^#define RELMQ_VERSION +"(.*)"/\1/p'; }

is_shallow() { [[ $(git rev-parse --is-shallow-repository) == true ]]; }

# Prints "VERSION COMMIT" for each release in a commit's history, the highest last.
releases_in() { # COMMIT
	local release tag
	for release in "${untagged_releases[@]}"; do
		if git merge-base --is-ancestor "${release#* }" "$1" 2>/dev/null; then
			echo "${release% *} $(git rev-parse "${release#* }")"
		fi
	done
	for tag in $(git tag --no-column --merged "$1" | grep -xE "v$release_number" | sort -V); do
		echo "${tag#v} $(git rev-parse "refs/tags/$tag^{commit}")"
	done
}

# For dpkg, 0.3.0~git7 < 0.3.0 < 0.3.0+git9. The number counts the commits.
package_version() { # COMMIT, VERSION OF THE HEADER
	local commit snapshot
	commit=$(git rev-parse "$1")
	snapshot=git$(git rev-list --count "$commit").${commit:0:7}
	case $(releases_in "$commit" | awk -v version="$2" '$1 == version && !seen++ { print $2 }') in
	"") echo "$2~$snapshot" ;;
	"$commit") echo "$2" ;;
	*) echo "$2+$snapshot" ;;
	esac
}

commit_time() { git log -1 --no-show-signature --format=%ct "$1"; }

# dpkg takes the packages' version and the time of their files from this text. Reads debian/control from standard input.
debian_changelog() { # VERSION, SECONDS SINCE 1970
	printf 'relmq (%s) unstable; urgency=medium\n\n  * %s\n\n -- %s  %s\n' "$1" \
		'The changes are in CHANGELOG.md, in the package relmq.' "$(sed -n 's/^Maintainer: //p')" "$(date -uRd "@$2")"
}

# Users' settings for modes and line ends would change the bytes.
git_archive() {
	git -c tar.umask=022 -c core.autocrlf=false -c core.attributesFile=/dev/null archive --format=tar "$@"
}

# Leaves FOLDER absent and FOLDER.work empty, for this process alone. The result appears by one rename at the end.
claim() { # FOLDER
	mkdir -p build
	exec 8>"$1.lock"
	flock -w 3600 8 || die "another build of $1 has been running for an hour: end it, or try later"
	rm -rf "$1" "$1.work"
	mkdir -p "$1.work/result"
}

deliver() { # FOLDER
	mv "$1.work/result" "$1"
	rm -rf "$1.work"
	printf '%s\n' "$1"/*
}
