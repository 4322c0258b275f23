#!/usr/bin/env bash
#
# install.sh [--lint] FOLDER - fetches the pinned libraries of a folder of this tree into the user's cache, and compiles
# the folder's programs into build/installed/FOLDER. The folder's files tell its language.
set -euo pipefail
lint=false
[[ ${1:-} != --lint ]] || { lint=true && shift; }
folder=$(realpath -e -- "${1:?usage: install.sh [--lint] FOLDER}")
root=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")/..")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/relmq/libraries
out=$root/build/installed/${folder#"$root"/}
# shellcheck source=tools.sh
. "$root/examples/tools.sh"
cd -- "$folder"
mkdir -p -- "$cache" "$out"

# Sets `libraries` to the folder for these pinned versions. An interrupted fetch starts again.
fetch_once() { # pip|npm|maven FILE...
	libraries=$cache/$1-$(cat -- "${@:2}" | sha256sum | cut -c 1-16)
	[[ ! -e $libraries/complete ]] || return 0
	{
		flock -w 1800 9
		[[ ! -e $libraries/complete ]] || return 0
		echo "Fetching the libraries of ${folder#"$root"/} into $libraries." >&2
		rm -rf -- "$libraries"
		mkdir -- "$libraries"
		"from_$1"
		touch -- "$libraries/complete"
	} 9>"$cache/$1.lock"
}

from_npm() {
	cp package.json package-lock.json "$libraries"
	(cd -- "$libraries" && npm ci --cache "$cache/npm" --ignore-scripts --no-audit --no-fund --no-update-notifier)
}

from_pip() {
	"$python" -m venv "$libraries"
	"$libraries/bin/python3" -m pip install --quiet --disable-pip-version-check --no-deps "${pins[@]/#/--requirement=}"
}

from_maven() { fetch_jars "$libraries" "$cache/maven"; }

# Leaves the program `main`.
install_go() {
	export GOMODCACHE=$cache/go GOFLAGS="-modcacherw -buildvcs=false" CGO_ENABLED=0
	need_go
	go build -o "$out/main"
	! $lint || "$(go env GOROOT)/bin/gofmt" -d . | diff /dev/null -
	! $lint || go vet
}

# Leaves `node_modules`, and a checked copy of a TypeScript project. Its tsconfig.json says whether it gets compiled.
install_node() {
	need_node
	fetch_once npm package-lock.json
	ln -sfn -- "$libraries/node_modules" "$out/node_modules"
	[[ -e tsconfig.json ]] || return 0
	cp ./*.ts package.json tsconfig.json "$out"
	"$out/node_modules/.bin/tsc" --project "$out"
}

# Leaves `venv`. typing.txt pins mypy and the stubs that the libraries need, which get a second venv.
install_python() {
	local pins=(requirements.txt)
	need_python
	fetch_once pip "$root/.python-version" "${pins[@]}"
	ln -sfn -- "$libraries" "$out/venv"

	! $lint || pyflakes3 .
	$lint && [[ -e typing.txt ]] || return 0
	pins+=(typing.txt)
	fetch_once pip "$root/.python-version" "${pins[@]}"
	"$libraries/bin/python3" -B -m mypy --strict --no-error-summary --cache-dir "$out/mypy" .
}

# Leaves `libraries`, a folder of jars, and the classes.
install_java() {
	local sources
	need_java
	fetch_once maven pom.xml
	ln -sfn -- "$libraries" "$out/libraries"
	mapfile -t sources < <(find . -name '*.java')
	((${#sources[@]} == 0)) || compile_java "$libraries" "$out" "${sources[@]}"
}

[[ ! -e go.mod ]] || install_go
[[ ! -e package-lock.json ]] || install_node
[[ ! -e requirements.txt ]] || install_python
[[ ! -e pom.xml ]] || install_java
! $lint || find . -maxdepth 1 -name '*.php' -print0 | xargs -0 -r -n 1 php -l
