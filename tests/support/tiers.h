/* support/tiers.h - the marks that give a case its tier, as in Test(suite, name, QUICK), and the deadline of its waits.
 * tests/runner/tiers.py reads the marks from the source. tests/TIERS.md says what a case of each tier may do. */
#ifndef RELMQ_TEST_TIERS_H
#define RELMQ_TEST_TIERS_H

/* To Criterion, a mark means nothing. */
#define QUICK .disabled = false
#define GATE  .disabled = false
#define SLOW  .disabled = false

/* The deadline for what should happen at once. It is below relmq's time-outs of 30 s for a confirm, a statement and a
 * stop, so that a program fails a test if it gets on only by one of those. */
enum { SOON_MS = 25000 };

#endif
