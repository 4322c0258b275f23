list(APPEND relmq_admin_sources
    admin/trying/finished.c
    admin/trying/message.c
    admin/trying/queues.c
    admin/trying/send.c
    admin/trying/tail.c
    admin/trying/try.c
    admin/trying/wait.c)
include(consumer/trial/sources.cmake)
