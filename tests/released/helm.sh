#!/usr/bin/env bash
#
# helm.sh ARGS - runs Helm, which Debian 12 lacks. The first call fetches it into the user's cache, with micromamba.
set -euo pipefail
version=4.2.0
folder=${XDG_CACHE_HOME:-$HOME/.cache}/relmq/helm-$version

mkdir -p -- "${folder%/*}"
{
	flock -w 300 9
	if [[ ! -e $folder/complete ]]; then
		rm -rf -- "$folder"
		micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge \
			"kubernetes-helm=$version" >&2
		touch -- "$folder/complete"
	fi
} 9>"$folder.lock"
exec "$folder/bin/helm" "$@"
