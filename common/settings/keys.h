/* settings/keys.h - the tables of configuration keys. */
#ifndef RELMQ_SETTINGS_KEYS_H
#define RELMQ_SETTINGS_KEYS_H

#include "settings/config.h"

extern const relmq__config_key relmq__settings_keys[];  /* of relmq__settings  */
extern const relmq__config_key relmq__dlx_queue_keys[]; /* of relmq__dlx_queue */
extern const relmq__config_key relmq__consumer_queue_keys[];

#endif
