#!/usr/bin/env bash
#
# install.sh FOLDER OUT - fetches the libraries of one folder into the user's cache, and compiles its programs into OUT.
set -euo pipefail
out=$(realpath -m -- "${2:?usage: install.sh FOLDER OUT}")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/relmq/peers
here=$(dirname -- "${BASH_SOURCE[0]}")
# shellcheck source=../../../examples/tools.sh
. "$here/../../../examples/tools.sh"
cd -- "$here/$1"
mkdir -p -- "$cache" "$out"
exec 9>"$cache/$1.lock"
flock -w 900 9

if [[ $1 == go ]]; then
	export GOMODCACHE=$cache/go GOFLAGS="-modcacherw -buildvcs=false" CGO_ENABLED=0
	need_go
	go build -o "$out" ./...
	exit
fi

need_java
libraries=$cache/$1-$(sha256sum <pom.xml | cut -c 1-16)
if [[ ! -e $libraries/complete ]]; then
	rm -rf -- "$libraries"
	fetch_jars "$libraries" "$cache/maven"
	touch -- "$libraries/complete"
fi
ln -sfn -- "$libraries" "$out/libraries"
cp ./*.properties "$out"
compile_java "$libraries" "$out" ./*.java
