# shellcheck shell=bash
#
# progress.sh - shows a long command as one growing line, and keeps its output in a log.

# Reads the output of ninja, of ctest, or of apt-get with APT::Status-Fd=1, whose downloads count as the first third.
# Says nothing for a command that had nothing to do.
show_progress() { # TITLE
	local part whole shown=-1 start=$SECONDS
	while read -r part whole; do
		((shown >= 0)) || { printf '%s:' "$1" && shown=0; }
		case $whole in
		dl) whole=300 ;;
		pm) part=$((part + 52)) whole=150 ;;
		esac
		while ((shown < 10 && shown < 10 * part / whole)); do
			printf ' %s0%%' $((++shown))
		done
	done < <(LC_ALL=C stdbuf -oL sed -nE 's,^\[([0-9]+)/([1-9][0-9]*)\] .*,\1 \2,p
		s,^ *([0-9]+)/([0-9]+) Test +#.*,\1 \2,p
		s/^(dl|pm)status:[^ ]*:([0-9]+)\.[0-9]+:.*/\2 \1/p')
	((shown < 0)) || printf ' (%s s)\n' $((SECONDS - start))
}

# After a failure, quotes the log from the first command that failed in a build, or else its end. Needs pipefail.
logged() { # TITLE LOG COMMAND...
	local status=0
	"${@:3}" 2>&1 | tee -- "$2" | show_progress "$1" || status=$?
	((status != 0 && status != 130)) || return "$status"
	{
		grep -a -m 1 -A 40 '^FAILED: ' -- "$2" || grep -avE '^(dl|pm)status:' -- "$2" | tail -n 30 || true
		printf '%s failed; the whole output is in %s\n' "$1" "$2"
	} >&2
	return "$status"
}
