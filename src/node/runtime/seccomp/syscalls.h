/* System call lists for the default profile (default_profile.c). Names that libseccomp does not
 * know are skipped. */
#ifndef SHOAL_RUNTIME_SECCOMP_SYSCALLS_H
#define SHOAL_RUNTIME_SECCOMP_SYSCALLS_H

#include <stdint.h>

/* Space-separated names of the calls that are always allowed. */
extern const char *const seccomp_calls_allowed[];
extern const unsigned seccomp_calls_allowed_count;

/* Calls that require a capability. */
struct seccomp_calls_of_cap {
    int cap;
    const char *names;
};
extern const struct seccomp_calls_of_cap seccomp_calls_by_cap[];
extern const unsigned seccomp_calls_by_cap_count;

#endif
