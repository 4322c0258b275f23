/* admin/reconcile/order.h - sorts packed rows in memory by the bytes of their keys. */
#ifndef RELMQ_ADMIN_RECONCILE_ORDER_H
#define RELMQ_ADMIN_RECONCILE_ORDER_H

#include <stddef.h>
#include <stdint.h>

typedef struct relmq__order_entry {
	uint64_t digit; /* set while sorting */
	const char *packed;
} relmq__order_entry;

void relmq__order_entries(relmq__order_entry *entries, size_t count);

#endif
