list(APPEND relmq_library_sources
    common/settings/checks/keys.c
    common/settings/checks/rules.c
    common/settings/hosts.c
    common/settings/keys.c
    common/settings/parser/config.c
    common/settings/parser/config_file.c
    common/settings/parser/config_show.c
    common/settings/parser/config_text.c
    common/settings/parser/secret.c
    common/settings/saga/complete.c
    common/settings/secrets/login.c
    common/settings/secrets/secrets.c
    common/settings/settings.c
    common/settings/tls.c
    common/settings/uri.c)
