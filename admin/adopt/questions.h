/* admin/adopt/questions.h - refuses a table that the mapping may misread. */
#ifndef RELMQ_ADMIN_ADOPT_QUESTIONS_H
#define RELMQ_ADMIN_ADOPT_QUESTIONS_H

#include "admin/adopt/adopt.h"

void relmq__adopt_refuse_frameworks(relmq__adoption *a);
void relmq__adopt_refuse_doubtful_columns(relmq__adoption *a);

#endif
