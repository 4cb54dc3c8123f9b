/* Describes which setup step a child failed in. The child sends this to the shim over a pipe. */
#ifndef SHOAL_RUNTIME_CHILD_STEP_H
#define SHOAL_RUNTIME_CHILD_STEP_H

#include <stdint.h>

#define STEP_TEXT_BYTES_MAX 448

/* The setup steps. Only append values, because the agent that receives them may be a different
 * build. */
enum step {
    STEP_NONE = 0,
    STEP_FORK,
    STEP_CGROUP,
    STEP_NAMESPACES,
    STEP_HOSTNAME,
    STEP_LOOPBACK,
    STEP_TMPFS,
    STEP_VOLUME,
    STEP_ROOTFS,
    STEP_PROC,
    STEP_SYS,
    STEP_DEV,
    STEP_MOUNT,
    STEP_PIVOT,
    STEP_MASK,
    STEP_USER,
    STEP_LIMITS,
    STEP_KEYRING,
    STEP_CWD,
    STEP_SECCOMP,
    STEP_IDENTITY,
    STEP_EXEC, /* For a container, the agent takes this as a fault of its program. */
    STEP_LOG,
    /* execve() failed in pause.c; the text is the program name. The shim converts this to STEP_EXEC
     * with program_explain(). */
    STEP_PROGRAM,
    STEP_HOOK,
    STEP_LIBRARIES,
    STEP_STREAMS,
    STEP_COUNT,
};

/* Returns a name such as "mount root filesystem", or "unknown step" for an unknown number. */
const char *step_name(uint32_t step);

struct step_failure {
    uint32_t step; /* The setup step that failed (`enum step`). */
    int32_t errnum;
    char text[STEP_TEXT_BYTES_MAX]; /* The complete error message. */
};

/* Fills in `failure` and appends ": <strerror>" unless `errnum` is 0. Returns -1. */
int step_fail(struct step_failure *failure, enum step step, int errnum, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#endif
