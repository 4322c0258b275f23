#compdef relmq relmq-publisher relmq-consumer
# Completion of the relmq programs for zsh. `PROGRAM --complete` knows the words; zsh matches and quotes them.
# Nothing from the command line or the configuration is evaluated.

local -a before lines whole unfinished match mbegin mend
local word line help

# A path may begin with ~/ or with a variable.
for word in "${(@)words[1,CURRENT-1]}"; do
	if [[ $word == \~/* ]]; then
		before+=("$HOME${(Q)word#?}")
	elif [[ $word == (#b)(--config=|)(\"|)\$(\{[[:IDENT:]]##\}|[[:IDENT:]]##)(*) ]]; then
		word=$match[2]$match[4]
		before+=("$match[1]${(P)${match[3]//[\{\}]}}${(Q)word}")
	else
		before+=("${(Q)word}")
	fi
done

lines=("${(@f)$("$before[1]" --complete "${(@)before[2,-1]}" "${(Q)PREFIX}" 2>/dev/null)}")
compset -P "${(b)lines[2]}"
if [[ $lines[1] == files ]]; then
	_files
	return
fi

for line in ${(u)lines[3,-1]}; do
	word=${line%%$'\t'*} help=${line#*$'\t'}
	line=${${word//\\/\\\\}//:/\\:}${help:+:$help}
	if [[ $word == *: ]]; then
		unfinished+=("$line")
	else
		whole+=("$line")
	fi
done
_describe argument whole -- unfinished -S ''
