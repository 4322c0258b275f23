list(APPEND relmq_admin_sources
    admin/recover/losses.c
    admin/recover/resend.c)
