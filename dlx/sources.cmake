list(APPEND relmq_library_sources
    dlx/ladder/declare.c
    dlx/ladder/ladder.c
    dlx/ladder/parked.c
    dlx/parking/fetch.c
    dlx/parking/give_back.c
    dlx/parking/decided.c
    dlx/parking/limit.c
    dlx/parking/order.c
    dlx/parking/resend.c
    dlx/parking/target.c
    dlx/parking/walk.c
    dlx/table/api.c
    dlx/table/parked_json.c
    dlx/table/parked_rows.c
    dlx/table/parked_table.c
    dlx/table/placeholder.c
    dlx/table/row_walk.c)
set(relmq_parked_sources # of relmq-dlx and of relmq
    dlx/commands/commands.c
    dlx/commands/copies.c
    dlx/commands/declare.c
    dlx/commands/drop.c
    dlx/commands/export.c
    dlx/commands/import.c
    dlx/commands/input.c
    dlx/commands/list.c
    dlx/commands/replay.c
    dlx/commands/safe_file.c
    dlx/commands/select.c
    dlx/commands/show.c
    dlx/commands/spool.c
    dlx/commands/summary.c
    dlx/commands/watch.c
    dlx/operate/edit.c
    dlx/operate/mover.c
    dlx/table/failure_updates.c
    dlx/table/row_replay.c)
list(APPEND relmq_admin_sources
    ${relmq_parked_sources}
    dlx/operate/act.c
    dlx/operate/browse.c
    dlx/operate/catalog.c
    dlx/operate/copy.c
    dlx/operate/ladder_walk.c
    dlx/operate/transfer.c
    dlx/operate/waiting.c)
list(APPEND relmq_dlx_sources ${relmq_parked_sources} dlx/main.c)
