list(APPEND relmq_admin_sources
    admin/recover/all_queues.c
    admin/recover/judge.c
    admin/recover/list.c
    admin/recover/losses.c
    admin/recover/receivers.c
    admin/recover/resend.c
    admin/recover/send.c)
