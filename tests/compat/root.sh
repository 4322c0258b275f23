# shellcheck shell=bash
#
# root.sh - makes a Debian root folder once, in the user's cache. The caller defines `die MESSAGE`, and
# `adjust_root FOLDER` for its changes to a new folder.

# shellcheck source=tests/compat/mirror.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/mirror.sh"

# mmdebstrap does not read how this machine's apt is set up to reach its mirror.
download_settings() {
	echo 'Acquire::Retries "3"; Acquire::Languages "none";'
	apt-config dump --no-empty Acquire::Check-Date Acquire::Check-Valid-Until Acquire::http Acquire::https
}

# RabbitMQ 3.10 looks up its host's name at each login. If DNS had to answer, one lost packet would time a login out.
write_hosts() { # FOLDER
	printf '%s\n' '127.0.0.1 localhost' '::1 localhost' "127.0.0.1 $HOSTNAME ${HOSTNAME%%.*}" >"$1/etc/hosts"
}

# The folder gets its name when it is whole. The mounts of the installation end with their namespace.
make_root() { # FOLDER SUITE [MMDEBSTRAP OPTIONS]
	local root=$1 from
	((EUID == 0)) || die "making $root needs root"
	"$(dirname -- "${BASH_SOURCE[0]}")/../support/setup.sh" roots >&2
	from=$(mirror)
	printf 'making %s\n' "$root" >&2
	rm -rf --one-file-system -- "$root.new"
	(umask 077 && download_settings >"$root.apt")
	unshare --mount --pid --fork --kill-child --mount-proc mmdebstrap "${@:3}" --aptopt="$root.apt" \
		--dpkgopt=force-unsafe-io "$2" "$root.new" "$from" >"$root.log" 2>&1 ||
		die "mmdebstrap failed; $root.log ends with:"$'\n'"$(tail -n 10 -- "$root.log")"
	# A machine behind a proxy or a cache may need its own authorities to fetch the compiler.
	[[ ! -d /usr/local/share/ca-certificates ]] || cp -r /usr/local/share/ca-certificates "$root.new/usr/local/share/"
	adjust_root "$root.new"
	mv -- "$root.new" "$root"
}

print_root() { # NAME SUITE [MMDEBSTRAP OPTIONS]
	local root=${XDG_CACHE_HOME:-$HOME/.cache}/relmq/$1
	mkdir -p -- "$(dirname -- "$root")"
	exec 9>"$root.lock"
	flock -w 1200 9 || die "another process has been making $root for 20 minutes"
	[[ -d $root ]] || make_root "$root" "${@:2}"
	printf '%s\n' "$root"
}
