# shellcheck shell=bash
# Completion of the relmq programs for bash. `PROGRAM --complete` knows the words; this file splits and quotes them.
# Nothing from the command line or the configuration is evaluated.

# Splits the line before the cursor into `words` without quotes, because COMP_WORDS also breaks at = and :.
# Sets `quote` to the quote that is open, and `kept` to the length of the last word's start that readline keeps.
_relmq_split() {
	local line=${COMP_LINE:0:COMP_POINT} word='' begun='' opened=0 i c name
	local variable='^[$](([A-Za-z_][A-Za-z0-9_]*)|\{([A-Za-z_][A-Za-z0-9_]*)\})'
	for ((i = 0; i < ${#line}; i++)); do
		c=${line:i:1}
		if [[ $c == "$quote" ]]; then
			quote=''
		elif [[ $quote == "'" ]]; then
			word+=$c
		elif [[ $c == \\ && (-z $quote || ${line:i+1:1} == [\$\`\"\\]) ]]; then
			word+=${line:i+1:1}
			i=$((i + 1))
		elif [[ ${line:i} =~ $variable ]]; then
			name=${BASH_REMATCH[2]}${BASH_REMATCH[3]}
			word+=${!name-}
			i=$((i + ${#BASH_REMATCH[0]} - 1))
		elif [[ -n $quote ]]; then
			word+=$c
		elif [[ $c == [\'\"] ]]; then
			quote=$c opened=${#word}
		elif [[ $c == [[:space:]] ]]; then
			[[ -z $begun ]] || words+=("$word")
			word='' begun='' kept=0
			continue
		elif [[ -z $begun && ${line:i:2} == \~/ ]]; then
			word=$HOME
		else
			word+=$c
			if [[ $COMP_WORDBREAKS == *"$c"* ]]; then
				kept=${#word}
				[[ $c != @ ]] || kept=$((kept - 1)) # readline replaces the @ too
			fi
		fi
		begun=yes
	done
	words+=("$word")
	[[ -z $quote ]] || kept=$opened
}

# Adds $1 to COMPREPLY, written so that it is plain text after the open `quote`.
_relmq_reply() {
	local text='' i c
	for ((i = 0; i < ${#1}; i++)); do
		c=${1:i:1}
		case $quote$c in
		\'\' | \"!) text+=$quote\\$c$quote ;;
		\"[\$\`\"\\]) text+=\\$c ;;
		[-_.,:/=+@%]) text+=$c ;;
		[[:punct:]\ ]) text+=\\$c ;;
		*) text+=$c ;;
		esac
	done
	# readline takes a quote at either end for the opening or the closing one.
	[[ $text != "$quote"* ]] || text=$quote$text
	[[ $text != *"$quote" ]] || text+=$quote
	COMPREPLY+=("$text")
}

_relmq() {
	local words=() quote='' kept=0 lines word
	COMPREPLY=()
	_relmq_split
	mapfile -t lines < <("${words[0]}" --complete "${words[@]:1}" 2>/dev/null)
	[[ ${lines[0]-} != files ]] || compopt -o default
	for word in "${lines[@]:2}"; do
		word=${lines[1]}${word%%$'\t'*}
		[[ $word == "${words[-1]}"* ]] || continue
		_relmq_reply "${word:kept}"
		[[ $word != *: ]] || compopt -o nospace
	done
}

complete -F _relmq relmq relmq-publisher relmq-consumer
