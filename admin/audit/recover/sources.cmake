list(APPEND relmq_admin_sources
    admin/audit/recover/all_queues.c
    admin/audit/recover/judge.c
    admin/audit/recover/list.c
    admin/audit/recover/losses.c
    admin/audit/recover/receivers.c
    admin/audit/recover/resend.c
    admin/audit/recover/send.c
    admin/audit/recover/unknown_queues.c)
