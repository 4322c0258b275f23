/* admin/serve/metrics.h - a view in the text format of Prometheus. A value that is not known has no sample. */
#ifndef RELMQ_ADMIN_SERVE_METRICS_H
#define RELMQ_ADMIN_SERVE_METRICS_H

#include "admin/serve/view.h"
#include "base/buf.h"

void relmq__metrics_render(const relmq__view *view, relmq__buf *out);

#endif
