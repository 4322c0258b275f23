/* schema/schema.c - compiles the SQL files of this folder in. schema.h says to which series a new one belongs. */
#include "schema/schema.h"

/* clang-format off */
const char relmq__tables_sql[] = {
#embed "tables.sql" suffix(, 0)
};

static const relmq__migration versions[] = {
	{ 1, "0001_contract_v1.sql", (const char[]){
#embed "0001_contract_v1.sql" suffix(, 0)
	} },
	{ 2, "0002_relay_report.sql", (const char[]){
#embed "0002_relay_report.sql" suffix(, 0)
	} },
	{ 3, "0003_retention.sql", (const char[]){
#embed "0003_retention.sql" suffix(, 0)
	} },
	{ 4, "0004_deferred_starts.sql", (const char[]){
#embed "0004_deferred_starts.sql" suffix(, 0)
	} },
	{ 5, "0005_message_parked.sql", (const char[]){
#embed "0005_message_parked.sql" suffix(, 0)
	} },
	{ 6, "0006_deferred_copies.sql", (const char[]){
#embed "0006_deferred_copies.sql" suffix(, 0)
	} },
	{ 7, "0007_one_index.sql", (const char[]){
#embed "0007_one_index.sql" suffix(, 0)
	} },
};

static const relmq__migration additions[] = {
	{ 1, "0001_inbox_payload_hash.sql", (const char[]){
#embed "additions/0001_inbox_payload_hash.sql" suffix(, 0)
	} },
	{ 2, "0002_consumer_reports.sql", (const char[]){
#embed "additions/0002_consumer_reports.sql" suffix(, 0)
	} },
	{ 3, "0003_message_failure.sql", (const char[]){
#embed "additions/0003_message_failure.sql" suffix(, 0)
	} },
	{ 4, "0004_problems.sql", (const char[]){
#embed "additions/0004_problems.sql" suffix(, 0)
	} },
	{ 5, "0005_minute.sql", (const char[]){
#embed "additions/0005_minute.sql" suffix(, 0)
	} },
	{ 6, "0006_message_saga.sql", (const char[]){
#embed "additions/0006_message_saga.sql" suffix(, 0)
	} },
	{ 7, "0007_message_check.sql", (const char[]){
#embed "additions/0007_message_check.sql" suffix(, 0)
	} },
	{ 8, "0008_message_repair.sql", (const char[]){
#embed "additions/0008_message_repair.sql" suffix(, 0)
	} },
	{ 9, "0009_ids_in_time_order.sql", (const char[]){
#embed "additions/0009_ids_in_time_order.sql" suffix(, 0)
	} },
	{ 10, "0010_partitions.sql", (const char[]){
#embed "additions/0010_partitions.sql" suffix(, 0)
	} },
	{ 11, "0011_message_action.sql", (const char[]){
#embed "additions/0011_message_action.sql" suffix(, 0)
	} },
	{ 12, "0012_queue_row.sql", (const char[]){
#embed "additions/0012_queue_row.sql" suffix(, 0)
	} },
	{ 13, "0013_progress_and_losses.sql", (const char[]){
#embed "additions/0013_progress_and_losses.sql" suffix(, 0)
	} },
	{ 14, "0014_adoptions.sql", (const char[]){
#embed "additions/0014_adoptions.sql" suffix(, 0)
	} },
	{ 15, "0015_bindings_and_broker.sql", (const char[]){
#embed "additions/0015_bindings_and_broker.sql" suffix(, 0)
	} },
	{ 16, "0016_pause_and_rate.sql", (const char[]){
#embed "additions/0016_pause_and_rate.sql" suffix(, 0)
	} },
	{ 17, "0017_retention.sql", (const char[]){
#embed "additions/0017_retention.sql" suffix(, 0)
	} },
	{ 18, "0018_home.sql", (const char[]){
#embed "additions/0018_home.sql" suffix(, 0)
	} },
	{ 19, "0019_failed_copy.sql", (const char[]){
#embed "additions/0019_failed_copy.sql" suffix(, 0)
	} },
	{ 20, "0020_waiting.sql", (const char[]){
#embed "additions/0020_waiting.sql" suffix(, 0)
	} },
	{ 21, "0021_process_lease.sql", (const char[]){
#embed "additions/0021_process_lease.sql" suffix(, 0)
	} },
	{ 22, "0022_heartbeat_server.sql", (const char[]){
#embed "additions/0022_heartbeat_server.sql" suffix(, 0)
	} },
	{ 23, "0023_binding_guard.sql", (const char[]){
#embed "additions/0023_binding_guard.sql" suffix(, 0)
	} },
	{ 24, "0024_audit.sql", (const char[]){
#embed "additions/0024_audit.sql" suffix(, 0)
	} },
	{ 25, "0025_watch_report.sql", (const char[]){
#embed "additions/0025_watch_report.sql" suffix(, 0)
	} },
	{ 26, "0026_key_from.sql", (const char[]){
#embed "additions/0026_key_from.sql" suffix(, 0)
	} },
	{ 27, "0027_accepted_setting.sql", (const char[]){
#embed "additions/0027_accepted_setting.sql" suffix(, 0)
	} },
	{ 28, "0028_adopted_ids.sql", (const char[]){
#embed "additions/0028_adopted_ids.sql" suffix(, 0)
	} },
	{ 29, "0029_audit_stalled.sql", (const char[]){
#embed "additions/0029_audit_stalled.sql" suffix(, 0)
	} },
	{ 30, "0030_retired.sql", (const char[]){
#embed "additions/0030_retired.sql" suffix(, 0)
	} },
	{ 31, "0031_outbox_vhost.sql", (const char[]){
#embed "additions/0031_outbox_vhost.sql" suffix(, 0)
	} },
	{ 32, "0032_once_per.sql", (const char[]){
#embed "additions/0032_once_per.sql" suffix(, 0)
	} },
	{ 33, "0033_on_park.sql", (const char[]){
#embed "additions/0033_on_park.sql" suffix(, 0)
	} },
	{ 34, "0034_merge_threshold.sql", (const char[]){
#embed "additions/0034_merge_threshold.sql" suffix(, 0)
	} },
	{ 35, "0035_upgrade.sql", (const char[]){
#embed "additions/0035_upgrade.sql" suffix(, 0)
	} },
	{ 36, "0036_compare.sql", (const char[]){
#embed "additions/0036_compare.sql" suffix(, 0)
	} },
	{ 37, "0037_overtaking.sql", (const char[]){
#embed "additions/0037_overtaking.sql" suffix(, 0)
	} },
	{ 38, "0038_ticket_place.sql", (const char[]){
#embed "additions/0038_ticket_place.sql" suffix(, 0)
	} },
	{ 39, "0039_type_hash.sql", (const char[]){
#embed "additions/0039_type_hash.sql" suffix(, 0)
	} },
	{ 40, "0040_takes_replies.sql", (const char[]){
#embed "additions/0040_takes_replies.sql" suffix(, 0)
	} },
	{ 41, "0041_action_outcome.sql", (const char[]){
#embed "additions/0041_action_outcome.sql" suffix(, 0)
	} },
};
/* clang-format on */

const relmq__migrations relmq__versions = { "relmq_schema", versions, sizeof(versions) / sizeof(versions[0]) };
const relmq__migrations relmq__additions = { "relmq_schema_addition", additions,
	sizeof(additions) / sizeof(additions[0]) };
