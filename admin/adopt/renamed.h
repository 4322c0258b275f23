/* admin/adopt/renamed.h - triggers that have followed a renamed table. */
#ifndef RELMQ_ADMIN_ADOPT_RENAMED_H
#define RELMQ_ADMIN_ADOPT_RENAMED_H

#include "admin/adopt/adopt.h"

void relmq__adopt_find_renamed(relmq__adoption *a);
void relmq__adopt_drop_renamed(relmq__adoption *a);
bool relmq__adopt_lost_triggers(const relmq__adoption *a);
void relmq__adopt_choose_generation(relmq__adoption *a);

#endif
