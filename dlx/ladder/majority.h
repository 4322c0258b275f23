/* dlx/ladder/majority.h - finds out whether a node of the broker is cut off from the majority of its cluster.
 *
 * Such a node keeps its connections, sends heartbeats, and answers a passive declare; a queue's former leader even
 * reports its consumers. Only a request that the cluster must commit shows the difference. There are two such tests.
 *
 * The probe deletes an exchange that does not exist. Where the broker keeps its metadata in Khepri, as 4.3 always does,
 * only a node with a majority answers. The probe depends on no queue, and runs on the connection in question, so it
 * also works behind a load balancer. It needs the right to configure that name.
 *
 * The comparison asks an empty parking queue for a message, through this node and through another one of
 * `rabbitmq.hosts`. It serves older brokers, and accounts without that right. One thread. */
#ifndef RELMQ_DLX_LADDER_MAJORITY_H
#define RELMQ_DLX_LADDER_MAJORITY_H

#include "mq/connection.h"

enum { RELMQ__MAJORITY_MS = 10000 }; /* between two tests of a connection that has shown no other sign of life */

typedef struct relmq__majority { /* zero at first, but for the first two members */
	const relmq__settings *settings;
	const char *queue; /* a work queue, whose name begins the probe's */
	enum { RELMQ__PROBE_UNTRIED, RELMQ__PROBE_ALLOWED, RELMQ__PROBE_DENIED } probe;
	size_t ladder;         /* the one whose parking queue the next comparison tries first */
	int64_t compare_at_ms; /* no comparison until then, because the account may read none of the queues */
} relmq__majority;

/** Whether the account may send the probe on `c`, where a refusal would close the channel. The first call finds out on
 *  a connection of its own, and blocks like relmq__conn_open(). */
bool relmq__majority_may_probe(relmq__majority *m, const relmq__conn *c);
/** Sends the probe that is named after `queue`, and waits for its answer until connect_timeout. After a failure other
 *  than 403, close `c`. */
[[nodiscard]] relmq_code relmq__majority_probe(const char *queue, relmq__conn *c, relmq__error *err);
/** Sends the probe, and does not wait. The answer is exchange.delete-ok. */
[[nodiscard]] relmq_code relmq__majority_send_probe(const relmq__majority *m, relmq__conn *c, relmq__error *err);
/** Makes the comparison for the host of `c`, unless the probe is enough or there is no other host. Uses connections of
 *  its own, and blocks for a few seconds if the queue does not answer. Fails only if the host is cut off. */
[[nodiscard]] relmq_code relmq__majority_compare(relmq__majority *m, const relmq__conn *c, relmq__error *err);
/** Both tests, for a connection without a consumer. Waits for the probe's answer. After a failure, close `c`. */
[[nodiscard]] relmq_code relmq__majority_test(relmq__majority *m, relmq__conn *c, relmq__error *err);
/** The error for a connection whose node has failed a test. */
relmq_code relmq__majority_fail(const relmq__conn *c, relmq__error *err);

#endif
