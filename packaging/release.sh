#!/usr/bin/env bash
#
# release.sh - makes the files of a release from a tag. Nothing of the working tree gets into them.

set -euo pipefail
shopt -s inherit_errexit
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
# shellcheck source=common.sh
. packaging/common.sh
umask 022
export LC_ALL=C.UTF-8

usage() {
	cat <<'USAGE'
usage: ./dev release [--source-only] TAG

Checks the version of a tag such as v0.8.0. Then writes the source archive, the Debian packages built from that
archive, and SHA256SUMS into build/relmq-VERSION. Uploads and signs nothing.

  --source-only  leave the packages out
USAGE
}

# A file that the commit lacks counts as empty.
file_at() { # COMMIT PATH
	git show "$1:$2" 2>/dev/null || true
}

check_numbers() {
	local header found
	header=$(file_at "$commit" include/relmq/version.h)
	for found in "$(header_version <<<"$header")" \
		"$(sed -nE 's/^#define RELMQ_VERSION_(MAJOR|MINOR|PATCH) +//p' <<<"$header" | paste -sd .)"; do
		[[ $found == "$version" ]] ||
			die "include/relmq/version.h says $found at $tag: set its string and its three numbers, and tag again"
	done
	found=$(file_at "$commit" CHANGELOG.md | awk '/^## / && !seen++')
	[[ $found == "## $version" ]] ||
		die "CHANGELOG.md begins with '$found' at $tag: write '## $version', and tag again"
}

# The part of the promises that can be read without a build, one name a line.
interface() { # COMMIT
	{
		file_at "$1" tests/install/exports.txt | sed 's/^/function /'
		git ls-tree -r --name-only "$1" include common/schema |
			sed -nE 's|^include/|header |p; s|.*/([0-9].*\.sql)$|migration \1|p'
		file_at "$1" docs/CONFIGURATION.md | awk -F '`' '
			/^#/ { section = NF > 1 ? $2 "." : "" }
			/^\| Key \|/, /^$/ { if (NF > 1) print "key " section $2 }'
	} | sort -u
}

# A key may go if the changelog's newest section names it, with the upgrade step.
without_explained_keys() {
	local kind name changes
	changes=$(file_at "$commit" CHANGELOG.md | awk '/^## / { sections++ } sections == 1')
	while read -r kind name; do
		[[ $kind == key && $changes == *"\`$name\`"* ]] || echo "$kind $name"
	done
}

check_step() {
	local old old_commit major minor lost added rules='see docs/guides/UPGRADING.md#versions'
	read -r old old_commit < <(releases_in "$commit" | grep -vxF "$version $commit" | tail -n 1) ||
		die "no release lies before $tag: tag a commit after $first_release"
	dpkg --compare-versions "$version" gt "$old" || die "$tag has $old in its history: take a higher version"
	IFS=. read -r major minor _ <<<"$old"
	lost=$(comm -23 <(interface "$old_commit") <(interface "$commit") | without_explained_keys | sed -n 1p)
	added=$(comm -13 <(interface "$old_commit") <(interface "$commit") | sed -n 1p)
	[[ -z $lost || $version != "$major".* ]] ||
		die "$tag lacks the $lost of $old: bring it back, or release $((major + 1)).0.0; $rules"
	[[ -z $added || $version != "$major.$minor".* ]] ||
		die "$tag adds the $added to $old: release $major.$((minor + 1)).0; $rules"
	check_symbols "$old_commit"
}

# With a wrong version there, apt would install an application beside a library that lacks its function.
check_symbols() { # COMMIT OF THE PREVIOUS RELEASE
	local path=debian/librelmq${version%%.*}.symbols symbols name
	symbols=$(file_at "$commit" "$path")
	[[ -n $symbols ]] || die "$tag has no $path: name the library's package after its soname, and tag again"
	for name in $(comm -13 <(interface "$1") <(interface "$commit") | sed -n 's/^function //p'); do
		grep -qxF " $name@Base $version~" <<<"$symbols" ||
			die "$path lacks the line ' $name@Base $version~' at $tag: write it, and tag again"
	done
}

write_archive() {
	local changelog
	changelog=$(file_at "$commit" debian/control | debian_changelog "$version" "$(commit_time "$commit")")
	git_archive --add-virtual-file="$name/debian/changelog:$changelog"$'\n' --prefix="$name/" "$commit" |
		GZIP='' gzip -9n >"$result/$name.tar.gz"
}

build_packages() {
	tar -xzf "$result/$name.tar.gz" -C "$out.work"
	"$out.work/$name/packaging/package.sh" | sed -un "s|log: |&$out.work/$name/|; /^package: /p" ||
		die "the archive gave no packages: the paths above are in $out.work/$name"
	mv "$out.work/$name"/build/package/*.deb "$result"
}

tags=() source_only=false
for word in "$@"; do
	case $word in
	--source-only) source_only=true ;;
	-h | --help) usage && exit ;;
	-*) usage >&2 && exit 2 ;;
	*) tags+=("$word") ;;
	esac
done
((${#tags[@]} == 1)) || { usage >&2 && exit 2; }
tag=${tags[0]} version=${tags[0]#v}
name=relmq-$version out=build/relmq-$version result=build/relmq-$version.work/result

[[ $tag =~ ^v$release_number$ ]] || die "'$tag' is no tag of a release: write vMAJOR.MINOR.PATCH"
[[ -e .git ]] || die "a release needs the history: run this in a clone"
! is_shallow || die "this clone is shallow and may lack earlier releases: run git fetch --unshallow --tags"
commit=$(git rev-parse -q --verify "refs/tags/$tag^{commit}") || die "there is no tag $tag: run git tag -a $tag"
check_numbers
check_step

claim "$out"
write_archive
$source_only || build_packages
sums=$(cd "$result" && sha256sum -- *)
echo "$sums" >"$result/SHA256SUMS"
deliver "$out"
