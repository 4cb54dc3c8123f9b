/* Confines a process that reads bytes from unauthenticated clients. */
#ifndef SHOAL_INGRESS_PROCESS_SANDBOX_H
#define SHOAL_INGRESS_PROCESS_SANDBOX_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

struct sandbox {
    /* The user and group ID. Each kind of process has its own, so that one cannot signal or trace
     * another. */
    uint32_t uid;
    /* Limits the address space (RLIMIT_AS). An allocation beyond it aborts the process. */
    size_t memory_bytes_max;
    /* The process cannot open or connect sockets. It only uses those that it is given or accepts.
     */
    bool accepts_only;
};

/* Drops root privileges, access to the host's files, and most system calls. The process keeps its
 * descriptors and can open TCP and UDP sockets. Its root directory is empty. It
 * confines the existing threads, and no more can start. `ret_files_max` receives the descriptor
 * limit, which cannot be queried afterward.
 *
 * A process that was not started as root keeps its user and root directory. An AddressSanitizer
 * build changes only the user, because the sanitizer needs /proc, terabytes of address space and
 * many more system calls. */
int sandbox_enter(const struct sandbox *sandbox, size_t *ret_files_max, struct error *error);

#endif
