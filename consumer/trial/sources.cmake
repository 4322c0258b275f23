list(APPEND relmq_admin_sources
    consumer/trial/call.c
    consumer/trial/lasting.c
    consumer/trial/once_per.c
    consumer/trial/print.c
    consumer/trial/statements.c
    consumer/trial/transaction.c
    consumer/trial/trial.c
    consumer/trial/twice.c)
