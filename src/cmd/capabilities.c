/* Root in a container usually lacks capabilities. The resulting failures look like those of a
 * kernel without the necessary modules, so this check comes first. */
#include <linux/capability.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/array.h"
#include "base/buf.h"
#include "src/cmd/cmd_internal.h"

#define NAMED(capability) {capability, #capability}

int capabilities_check(struct error *error)
{
    static const struct {
        unsigned number;
        const char *name;
    } needed[] = {NAMED(CAP_SYS_ADMIN),    NAMED(CAP_NET_ADMIN), NAMED(CAP_CHOWN),
                  NAMED(CAP_DAC_OVERRIDE), NAMED(CAP_FOWNER),    NAMED(CAP_KILL),
                  NAMED(CAP_MKNOD),        NAMED(CAP_SETGID),    NAMED(CAP_SETPCAP),
                  NAMED(CAP_SETUID),       NAMED(CAP_SYS_CHROOT)};
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    buf_auto_t missing = BUF_INIT;
    if (syscall(SYS_capget, &header, sets) < 0)
        return 0;
    for (size_t i = 0; i < ARRAY_LENGTH(needed); i++)
        if ((sets[needed[i].number / 32].effective >> needed[i].number % 32 & 1) == 0)
            buf_printf(&missing, "%s%s", missing.size_bytes > 0 ? ", " : "", needed[i].name);
    if (missing.size_bytes == 0)
        return 0;
    return error_set(error, ERROR_DENIED,
                     "root lacks capabilities that a node needs (%s); in a container, use `docker "
                     "run --privileged`, and in a systemd unit, remove CapabilityBoundingSet",
                     buf_text(&missing));
}
