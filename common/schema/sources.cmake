list(APPEND relmq_library_sources
    common/schema/compare.c
    common/schema/create.c
    common/schema/ddl.c
    common/schema/fit.c
    common/schema/fix.c
    common/schema/migrate.c
    common/schema/migrate_lock.c
    common/schema/needs.c
    common/schema/statement.c)
# tables.sql is compiled in as an array of bytes, like the migrations.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS common/schema/tables.sql)
file(READ ${CMAKE_CURRENT_SOURCE_DIR}/common/schema/tables.sql relmq_tables_sql HEX)
string(REGEX REPLACE "(..)" "0x\\1," relmq_tables_sql "${relmq_tables_sql}")
set(relmq_schema_c ${CMAKE_CURRENT_BINARY_DIR}/generated/schema_tables.c)
file(CONFIGURE OUTPUT ${relmq_schema_c} @ONLY CONTENT [[
/* Generated from common/schema/tables.sql. */
#include "schema/schema.h"

const char relmq__tables_sql[] = { @relmq_tables_sql@ 0 };
]])
# common/schema/schema.h says which series a new migration belongs to.
relmq_embed_migrations(relmq_schema_c versions relmq_schema
    common/schema/0001_contract_v1.sql
    common/schema/0002_relay_report.sql
    common/schema/0003_retention.sql
    common/schema/0004_deferred_starts.sql
    common/schema/0005_message_parked.sql
    common/schema/0006_deferred_copies.sql
    common/schema/0007_one_index.sql)
relmq_embed_migrations(relmq_schema_c additions relmq_schema_addition
    common/schema/additions/0001_inbox_payload_hash.sql
    common/schema/additions/0002_consumer_reports.sql
    common/schema/additions/0003_message_failure.sql
    common/schema/additions/0004_problems.sql
    common/schema/additions/0005_minute.sql
    common/schema/additions/0006_message_saga.sql
    common/schema/additions/0007_message_check.sql
    common/schema/additions/0008_message_repair.sql
    common/schema/additions/0009_ids_in_time_order.sql
    common/schema/additions/0010_partitions.sql
    common/schema/additions/0011_message_action.sql
    common/schema/additions/0012_queue_row.sql
    common/schema/additions/0013_progress_and_losses.sql
    common/schema/additions/0014_adoptions.sql
    common/schema/additions/0015_bindings_and_broker.sql
    common/schema/additions/0016_pause_and_rate.sql
    common/schema/additions/0017_retention.sql
    common/schema/additions/0018_home.sql
    common/schema/additions/0019_failed_copy.sql
    common/schema/additions/0020_waiting.sql
    common/schema/additions/0021_process_lease.sql
    common/schema/additions/0022_heartbeat_server.sql
    common/schema/additions/0023_binding_guard.sql
    common/schema/additions/0024_audit.sql
    common/schema/additions/0025_watch_report.sql
    common/schema/additions/0026_key_from.sql
    common/schema/additions/0027_accepted_setting.sql
    common/schema/additions/0028_adopted_ids.sql
    common/schema/additions/0029_audit_stalled.sql
    common/schema/additions/0030_retired.sql
    common/schema/additions/0031_outbox_vhost.sql
    common/schema/additions/0032_once_per.sql
    common/schema/additions/0033_on_park.sql
    common/schema/additions/0034_merge_threshold.sql
    common/schema/additions/0035_upgrade.sql)
