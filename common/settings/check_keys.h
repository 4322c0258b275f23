/* settings/check_keys.h - the keys of one entry of `checks`. */
#ifndef RELMQ_SETTINGS_CHECK_KEYS_H
#define RELMQ_SETTINGS_CHECK_KEYS_H

#include "settings/key.h"

extern const relmq__config_key relmq__check_item;

#endif
