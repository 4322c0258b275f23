/* consumer/handlers/plugin/plugin.h - the `plugin` kind. */
#ifndef RELMQ_CONSUMER_HANDLERS_PLUGIN_PLUGIN_H
#define RELMQ_CONSUMER_HANDLERS_PLUGIN_PLUGIN_H

#include "consumer/queue/handler.h"

/** `plugin`: loads the shared object, checks the ABI and calls the plugin's open(). RELMQ_ECONFIG. */
[[nodiscard]] relmq_code relmq__handler_plugin_open(
    relmq__handler **out, const char *path, const char *argument, relmq__error *err);

#endif
