/* The user namespace of this process. */
#ifndef SHOAL_OS_USER_NAMESPACE_H
#define SHOAL_OS_USER_NAMESPACE_H

#include <sys/stat.h>

/* Returns true outside the host's user namespace, as in the builder. Root cannot create devices or
 * use trusted.* attributes there, so overlayfs needs the option "userxattr". */
static inline bool in_user_namespace(void)
{
    const ino_t initial = 0xEFFFFFFD; /* PROC_USER_INIT_INO, which is part of the kernel's ABI. */
    struct stat status;
    return stat("/proc/self/ns/user", &status) == 0 && status.st_ino != initial;
}

#endif
