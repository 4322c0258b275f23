/* relmq/version.h - the version of the headers and of the library. */
#ifndef RELMQ_VERSION_H
#define RELMQ_VERSION_H

#include <relmq/error.h>

/* This is the only definition of the version; CMake reads it. */

/** The first number of RELMQ_VERSION, and the number in the soname. */
#define RELMQ_VERSION_MAJOR 0
/** The second number, which rises with new features. */
#define RELMQ_VERSION_MINOR 8
/** The third number, which rises with fixes. */
#define RELMQ_VERSION_PATCH 0
/** The version of these headers. relmq_version() has that of the library. */
#define RELMQ_VERSION "0.8.0"

#ifdef __cplusplus
extern "C" {
#endif

/** Version of the library that is running, such as "0.1.0"; a static string. */
RELMQ_API const char *relmq_version(void);

#ifdef __cplusplus
}
#endif
#endif
