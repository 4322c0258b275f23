list(APPEND relmq_admin_sources
    admin/show/serve/access.c
    admin/show/serve/acting.c
    admin/show/serve/browsing.c
    admin/show/serve/clients.c
    admin/show/serve/guesses.c
    admin/show/serve/health.c
    admin/show/serve/inspector.c
    admin/show/serve/jobs.c
    admin/show/serve/metrics.c
    admin/show/serve/minutes.c
    admin/show/serve/routes.c
    admin/show/serve/serve.c
    admin/show/serve/server.c
    admin/show/serve/services.c)
