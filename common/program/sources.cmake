list(APPEND relmq_library_sources
    common/program/action.c
    common/program/args.c
    common/program/daemon.c
    common/program/help.c
    common/program/mistyped.c
    common/program/probes.c
    common/program/program.c
    common/program/progress.c
    common/program/proposal.c
    common/program/reload.c
    common/program/service.c
    common/program/signals.c
    common/program/sigpipe.c
    common/program/table.c
    common/program/uncounted.c
    common/program/version.c)
