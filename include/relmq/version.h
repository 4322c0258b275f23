/* relmq/version.h - the only definition of the version; CMake reads this file. */
#ifndef RELMQ_VERSION_H
#define RELMQ_VERSION_H

#include <relmq/error.h>

#define RELMQ_VERSION_MAJOR 0
#define RELMQ_VERSION_MINOR 6
#define RELMQ_VERSION_PATCH 0
#define RELMQ_VERSION       "0.6.0"

#ifdef __cplusplus
extern "C" {
#endif

/** Version of the library that is running, such as "0.1.0"; a static string. */
RELMQ_API const char *relmq_version(void);

#ifdef __cplusplus
}
#endif
#endif
