list(APPEND relmq_admin_sources
    admin/setup/bindings.c
    admin/setup/broker.c
    admin/setup/command.c
    admin/setup/definitions.c
    admin/setup/homes.c
    admin/setup/names.c
    admin/setup/no_broker.c
    admin/setup/prune.c
    admin/setup/refusals.c
    admin/setup/rows.c
    admin/setup/sagas.c
    admin/setup/say.c
    admin/setup/statements.c
    admin/setup/tables.c
    admin/setup/vhost.c
    admin/setup/way_back.c
    common/http/management.c)
