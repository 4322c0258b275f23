/* admin/reconcile/sink.h - where the rows of one side go, whether a SELECT or a command delivers them. */
#ifndef RELMQ_ADMIN_RECONCILE_SINK_H
#define RELMQ_ADMIN_RECONCILE_SINK_H

#include <stdatomic.h>

#include "admin/reconcile/form.h"
#include "admin/reconcile/line.h"
#include "admin/reconcile/sorter.h"

typedef struct relmq__sink {
	relmq__sorter *sorter;
	relmq__form key_form;
	relmq__buf key_room; /* the owner frees it */
	unsigned columns;
	_Atomic uint64_t rows; /* another thread may read this */
	atomic_bool cancelled; /* another thread may set this */
} relmq__sink;

/** RELMQ_EINVAL: the key is NULL, or an item is too long. */
RELMQ_CHECK relmq_code relmq__sink_add(
    relmq__sink *sink, const relmq__check_value items[RELMQ__CHECK_COLUMNS], relmq_error *err);

#endif
