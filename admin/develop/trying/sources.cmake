list(APPEND relmq_admin_sources
    admin/develop/trying/finished.c
    admin/develop/trying/message.c
    admin/develop/trying/queues.c
    admin/develop/trying/send.c
    admin/develop/trying/tail.c
    admin/develop/trying/try.c
    admin/develop/trying/wait.c)
include(consumer/trial/sources.cmake)
