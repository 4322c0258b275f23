/* admin/health/inspect/durability.h - the settings of the database server with which a crash can take back a commit.
 *
 * relmq acknowledges a message when its effect is committed, so such a crash loses the message. A person can accept
 * that for one value of one setting. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_DURABILITY_H
#define RELMQ_ADMIN_HEALTH_INSPECT_DURABILITY_H

#include "records/losses/loss.h"

typedef struct relmq__unsafe_setting {
	char subject[80];   /* NAME=VALUE */
	char recorded[100]; /* the subject in relmq_loss; what was accepted for a cluster does not count outside one */
	char risk[256];     /* what is lost when */
	const char *remedy; /* such as "set it to 1" */
	bool is_acknowledged;
	relmq__acknowledgement acknowledgement;
} relmq__unsafe_setting;

typedef struct relmq__unsafe_settings {
	relmq__unsafe_setting items[5];
	size_t count;
} relmq__unsafe_settings;

/** Needs no right. Without relmq_loss, its column or the right to read it, nothing counts as acknowledged. */
[[nodiscard]] relmq_code relmq__unsafe_settings_read(relmq__db *db, relmq__unsafe_settings *out, relmq__error *err);
/** Finds one of these settings by its subject. RELMQ_EINVAL: the server does not have that value, or it is safe. */
[[nodiscard]] relmq_code relmq__unsafe_setting_find(
    relmq__db *db, const char *subject, relmq__unsafe_setting *out, relmq__error *err);

/** A format that takes the risk, the remedy and the subject. */
#define RELMQ__UNSAFE_SETTING "%s; %s, or accept that with `relmq acknowledge --setting %s`"

#endif
