# progress.sed - reduces ctest's verbose output to one line for each test and program, and the text of failed
# assertions. Run with sed -unE; awk would hold lines back until a block is full.

/^[0-9]+: \[----\] Criterion v[0-9]/d
s/^[0-9]+: (\[(PASS|FAIL|SKIP|----)\] .*)/    \1/p
s/^ +Start +[0-9]+: (.*)/\1 .../p
/^ *[0-9]+\/[0-9]+ Test +#[0-9]+: /p
/^No tests were found/p
