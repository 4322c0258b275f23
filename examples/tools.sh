# shellcheck shell=bash
#
# tools.sh - checks the tools that build and run the examples and tests in other languages. Those of Debian 12 are too
# old, so ./dev does not install them. relmq itself, ./dev demo and ./dev test need none of them.

java_release=25
maven_release=3.10
node_release=26
python_release=$(<"$(dirname -- "${BASH_SOURCE[0]}")/../.python-version")

is_at_least() { # WANTED FOUND
	printf '%s\n' "$1" "$2" | sort -C -V
}

# Ends the script unless the first number that the command prints is at least RELEASE.
need_release() { # NAME RELEASE COMMAND...
	local found
	found=$("${@:3}" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p) || true
	! is_at_least "$2" "${found:-0}" || return 0

	echo "$PWD needs $1 $2, and PATH has ${found:-no $3}: install it, and put its $3 first in PATH" >&2
	exit 1
}

need_java() {
	need_release Java "$java_release" javac --version
	need_release Java "$java_release" java --version
	need_release Maven "$maven_release" mvn --batch-mode --version
}

need_node() {
	need_release Node.js "$node_release" node --version
}

# Sets `python`. It is exactly the release of .python-version, because onnxruntime has no build for a later one.
need_python() {
	python=python$python_release
	need_release Python "$python_release" "$python" --version
}

# Go's releases are modules too, so an old Go can fetch into GOMODCACHE the release that ./go.mod names.
need_go() {
	local wanted module
	wanted=$(sed -n 's/^go /go/p' go.mod)
	! is_at_least "$wanted" "$(GOTOOLCHAIN=local go env GOVERSION)" || return 0

	module=golang.org/toolchain@v0.0.1-$wanted.$(go env GOOS)-$(go env GOARCH)
	(cd / && go mod download "$module")
	chmod -R u+x "$GOMODCACHE/$module"/{bin,pkg/tool}
	export GOROOT=$GOMODCACHE/$module PATH=$GOMODCACHE/$module/bin:$PATH
}

# Copies the jars that ./pom.xml names into FOLDER. A library cannot send Maven to a repository of its own.
fetch_jars() { # FOLDER REPOSITORY
	MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1" mvn --quiet --batch-mode "-Dmaven.repo.local=$2" \
		--ignore-transitive-repositories \
		org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies "-DoutputDirectory=$1"
}

# -classfile, -path: the libraries mention annotations and jars that they do not ship.
compile_java() { # JARS OUT SOURCE...
	javac -J-XX:TieredStopAtLevel=1 --release "$java_release" -Xlint:all,-classfile,-path -Werror -proc:none \
		-parameters -cp "$1/*" -d "$2" "${@:3}"
}
