#!/usr/bin/env bash
#
# install.sh FOLDER OUT - fetches the libraries of one folder into the user's cache, and compiles its programs into OUT.
set -euo pipefail
out=$(realpath -m -- "${2:?usage: install.sh FOLDER OUT}")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/relmq/peers
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/$1"
mkdir -p -- "$cache" "$out"
exec 9>"$cache/$1.lock"
flock -w 900 9

if [[ $1 == go ]]; then
	export GOMODCACHE=$cache/go GOFLAGS="-modcacherw -buildvcs=false" CGO_ENABLED=0
	go build -o "$out" ./... || {
		echo "bench: the Go programs need $(grep '^go ' go.mod) or newer; PATH has $(go env GOVERSION)" >&2
		exit 1
	}
	exit
fi

libraries=$cache/$1-$(sha256sum <pom.xml | cut -c 1-16)
if [[ ! -e $libraries/complete ]]; then
	rm -rf -- "$libraries"
	MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1" mvn --quiet --batch-mode "-Dmaven.repo.local=$cache/maven" \
		org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies "-DoutputDirectory=$libraries"
	touch -- "$libraries/complete"
fi
ln -sfn -- "$libraries" "$out/libraries"
cp ./*.properties "$out"
# -classfile, -path: the libraries mention annotations and archives that they do not ship.
javac -J-XX:TieredStopAtLevel=1 -Xlint:all,-classfile,-path -Werror -proc:none -parameters -cp "$libraries/*" \
	-d "$out" ./*.java
