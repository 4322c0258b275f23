#!/usr/bin/env bash
#
# build.sh COMMIT DIR [CMAKE ARGS] - build a released commit from this repository's history, once.
# DIR/source is its tree; DIR/build has its programs, its shared library and its examples.
set -euo pipefail
commit=$1 dir=$2
shift 2
repository=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)

mkdir -p -- "$dir"
exec 9>"$dir/lock"
flock -w 900 9
recipe="$commit $* $(cksum <"${BASH_SOURCE[0]}")"
if [[ -e $dir/built && $(<"$dir/built") == "$recipe" ]]; then
	exit 0
fi

if ! git -C "$repository" cat-file -e "$commit^{commit}"; then
	echo "released: git finds no commit $commit in $repository: use a full clone (git fetch --unshallow)," \
		"or leave these tests out (./dev test --all -LE released)" >&2
	exit 1
fi
rm -rf -- "$dir/built" "$dir/source" "$dir/build"
mkdir -- "$dir/source"
git -C "$repository" archive "$commit" | tar -x -C "$dir/source" --exclude=tests
# Without optimisation it compiles fastest. Without a run path, LD_LIBRARY_PATH says which library an example gets.
cmake -S "$dir/source" -B "$dir/build" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_SKIP_RPATH=ON \
	-DBUILD_TESTING=OFF -DRELMQ_BUILD_BENCH=OFF "$@"
cmake --build "$dir/build" -j 2 --target relmq relmq-{dlx,publisher,consumer} relmq_shared \
	shop count_plugin pay order_steps tidy
printf '%s\n' "$recipe" >"$dir/built"
