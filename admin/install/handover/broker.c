/* admin/install/handover/broker.c - prints the rabbitmqctl commands for a service. */
#include "admin/install/handover/handover.h"
#include "program/program.h"

int relmq__handover_print_broker(const relmq__settings *s, const relmq__args *a, unsigned version)
{
	(void) s, (void) a, (void) version;
	return relmq__program_fail("setup: --print broker is not built yet");
}
