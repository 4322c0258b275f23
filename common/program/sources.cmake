list(APPEND relmq_library_sources
    common/program/daemon/daemon.c
    common/program/daemon/notify.c
    common/program/daemon/reload.c
    common/program/daemon/service.c
    common/program/help.c
    common/program/init.c
    common/program/program.c
    common/program/progress.c
    common/program/signals.c
    common/program/sigpipe.c
    common/program/version.c)
