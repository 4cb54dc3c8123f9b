#include "src/node/runtime/cgroup/device_filter.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <sys/resource.h>
#include <sys/syscall.h>

#include "os/file.h"

static int call_bpf(enum bpf_cmd command, union bpf_attr *attributes)
{
    return (int)syscall(SYS_bpf, command, attributes, sizeof(*attributes));
}

static int load(const struct bpf_insn *program, size_t count)
{
    union bpf_attr attributes;
    memset(&attributes, 0, sizeof(attributes));
    attributes.prog_type = BPF_PROG_TYPE_CGROUP_DEVICE;
    attributes.insn_cnt = (uint32_t)count;
    attributes.insns = (uint64_t)(uintptr_t)program;
    attributes.license = (uint64_t)(uintptr_t)"MIT";
    return call_bpf(BPF_PROG_LOAD, &attributes);
}

/* Loads the program, raising RLIMIT_MEMLOCK if needed. Before Linux 5.11, programs count as locked
 * memory, which may be limited to 64 KiB. The limit is restored afterward, because the shim and its
 * containers would inherit it. */
static int load_at_any_size(const struct bpf_insn *program, size_t count)
{
    const struct rlimit unlimited = {RLIM_INFINITY, RLIM_INFINITY};
    struct rlimit before;
    int fd = load(program, count);
    if (fd >= 0 || errno != EPERM || getrlimit(RLIMIT_MEMLOCK, &before) < 0 ||
        setrlimit(RLIMIT_MEMLOCK, &unlimited) < 0)
        return fd;
    fd = load(program, count);
    int errnum = errno;
    (void)setrlimit(RLIMIT_MEMLOCK, &before);
    errno = errnum;
    return fd;
}

static int change(enum bpf_cmd command, int group_fd, int program_fd)
{
    union bpf_attr attributes;
    memset(&attributes, 0, sizeof(attributes));
    attributes.target_fd = (uint32_t)group_fd;
    attributes.attach_bpf_fd = (uint32_t)program_fd;
    attributes.attach_type = BPF_CGROUP_DEVICE;
    attributes.attach_flags = command == BPF_PROG_ATTACH ? BPF_F_ALLOW_MULTI : 0;
    return call_bpf(command, &attributes);
}

static int attach(const char *directory, const struct device_rule *rules, size_t count, bool keep,
                  struct error *error)
{
    struct bpf_insn program[DEVICE_PROGRAM_MAX];
    int result = -1;
    int program_fd = load_at_any_size(program, device_rules_compile(rules, count, program));
    if (program_fd < 0) {
        /* EINVAL means that the kernel does not know this program type. */
        bool unknown = errno == EINVAL || errno == ENOSYS;
        error_set_errno(error, errno, "cannot load the BPF device filter");
        error->code = unknown ? ERROR_UNSUPPORTED : error->code;
        return -1;
    }
    int group_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (group_fd >= 0)
        result = change(BPF_PROG_ATTACH, group_fd, program_fd);
    if (result < 0)
        error_set_errno(error, errno, "cannot attach the device filter to cgroup %s", directory);
    else if (!keep)
        result = change(BPF_PROG_DETACH, group_fd, program_fd);
    fd_close(group_fd);
    close(program_fd);
    return result;
}

int device_filter_attach(const char *directory, const struct device_rule *rules, size_t count,
                         struct error *error)
{
    return attach(directory, rules, count, true, error);
}

int device_filter_try(const char *directory, struct error *error)
{
    const struct device_rule everything[] = {
        {false, DEVICE_ANY, DEVICE_ANY,
         BPF_DEVCG_ACC_MKNOD | BPF_DEVCG_ACC_READ | BPF_DEVCG_ACC_WRITE},
        {true, DEVICE_ANY, DEVICE_ANY,
         BPF_DEVCG_ACC_MKNOD | BPF_DEVCG_ACC_READ | BPF_DEVCG_ACC_WRITE},
    };
    return attach(directory, everything, 2, false, error);
}
