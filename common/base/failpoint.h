/* base/failpoint.h - kills or stalls the process at a named line, in test builds only.
 *
 * RELMQ_FAIL_POINT("publisher.acked") is nothing unless the build defines
 * RELMQ_FAIL_POINTS (CMake option of that name: presets dev, asan, tsan). There the
 * environment decides, once at the first hit:
 *
 *     RELMQ_FAIL="publisher.acked=kill@3,consumer.committed=kill"
 *
 * kill      SIGKILL to this process, at the first hit or at hit number N (@N)
 * hold:PATH wait while PATH exists (bounded: 60 s), to keep a thread between two lines;
 *           the waiting thread first appends a byte to PATH; with @0, at every hit
 * delay:MS  sleep for MS milliseconds at every hit, to imitate a busy machine
 *
 * RELMQ_FAIL_NUMBER("db.idle_ms", 60000) is 60000 unless RELMQ_FAIL says "db.idle_ms=2000". It lets a test shorten a
 * wait that no key sets.
 *
 * RELMQ_FAIL_PATIENT(500) marks a short time in ms after which relmq does without a slow server's answer. It is 10 s
 * while the variable of that name is set, so that a test's result does not depend on the machine's speed.
 */
#ifndef RELMQ_BASE_FAILPOINT_H
#define RELMQ_BASE_FAILPOINT_H

#ifdef RELMQ_FAIL_POINTS
void relmq__fail_point(const char *name);
long long relmq__fail_number(const char *name, long long usual);
int relmq__fail_patient(int usual_ms);
#define RELMQ_FAIL_POINT(name)         relmq__fail_point(name)
#define RELMQ_FAIL_NUMBER(name, usual) relmq__fail_number(name, usual)
#define RELMQ_FAIL_PATIENT(ms)         relmq__fail_patient(ms)
#else
#define RELMQ_FAIL_POINT(name)         ((void) 0)
#define RELMQ_FAIL_NUMBER(name, usual) (usual)
#define RELMQ_FAIL_PATIENT(ms)         (ms)
#endif

#endif
