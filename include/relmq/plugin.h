/* relmq/plugin.h - a handler as a shared object, loaded by relmq-consumer.
 *
 * A plugin is one exported function, relmq_plugin_entry(), that returns a table.
 * The table's handler follows the contract of relmq_handler_fn in consumer.h.
 * Do not link a plugin with librelmq: the program that loads it provides every
 * function of relmq's headers.
 *
 *     static relmq_verdict on_order(relmq_delivery *d, MYSQL *tx, void *state)
 *     {
 *             (void) state;
 *             if (mysql_query(tx, "UPDATE counters SET n = n + 1") == 0)
 *                     return RELMQ_DONE;
 *             relmq_delivery_reason(d, "%s", mysql_error(tx));
 *             return RELMQ_RETRY;
 *     }
 *
 *     static const relmq_plugin plugin = { .abi = RELMQ_PLUGIN_ABI, .handle = on_order };
 *     RELMQ_API const relmq_plugin *relmq_plugin_entry(void) { return &plugin; }
 */
#ifndef RELMQ_PLUGIN_H
#define RELMQ_PLUGIN_H

#include <relmq/consumer.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The version of the table relmq_plugin. */
#define RELMQ_PLUGIN_ABI 1

/** The table of a plugin's functions, which relmq_plugin_entry() returns. */
typedef struct relmq_plugin {
	unsigned abi; /**< the RELMQ_PLUGIN_ABI that the plugin was compiled with */

	/** Called once, before the first message. May be NULL. `argument` is the configured text or "". A non-zero
	 *  result keeps the consumer from starting; put the reason in `err->text`. */
	int (*open)(const char *argument, void **state, relmq_error *err);

	relmq_handler_fn handle; /**< required; its `arg` is what open() has stored in *state */

	/** Called once, after the last message. May be NULL. */
	void (*close)(void *state);

	relmq_batch_fn handle_batch; /**< may be NULL; see relmq_consumer_handle_batch() */
} relmq_plugin;

/** The function that each plugin defines. The table that it returns must stay valid until the process ends. */
RELMQ_API const relmq_plugin *relmq_plugin_entry(void);

#ifdef __cplusplus
}
#endif
#endif
