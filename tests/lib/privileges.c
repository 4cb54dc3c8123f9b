#include "tests/lib/privileges.h"

#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

bool test_is_privileged(const char *what)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
    if (geteuid() == 0 && syscall(SYS_capget, &header, sets) == 0 &&
        (sets[0].effective & 1U << CAP_SYS_ADMIN) != 0)
        return true;
    (void)dprintf(STDOUT_FILENO, "left out: %s\n", what);
    return false;
}

void test_leave_limited_root(void)
{
    const uid_t nobody = 65534;
    if (!test_is_privileged("the root directory of workers") && geteuid() == 0 &&
        setuid(nobody) != 0)
        abort();
}
