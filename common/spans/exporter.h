/* spans/exporter.h - the thread that sends spans to a collector, as OTLP over HTTP. Part of the programs, not of the
 * library. A daemon's main thread calls each function once. */
#ifndef RELMQ_SPANS_EXPORTER_H
#define RELMQ_SPANS_EXPORTER_H

#include "settings/settings.h"

/** Turns spans on if the OTEL_ variables ask for them. Call it before any handler is opened. */
void relmq__exporter_start(const relmq__settings *s);
/** Sends the last spans, and logs how many were dropped. Blocks at most half a second, and not at all for a collector
 *  that fails, or has not answered for that long. */
void relmq__exporter_stop(void);

#endif
