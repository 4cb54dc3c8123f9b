/* Resets what the process inherits, and raises the kernel's limits, so that the agent behaves the
 * same however it was started. */
#include "src/agent/host_settings.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/text.h"
#include "os/file.h"

/* The agent's open files: peer and API connections, pods, images and state. */
#define FILES_SOFT 16384
/* The defaults of systemd and of the kernel. */
#define FILES_HARD       524288
#define STACK_SOFT_BYTES (8u << 20)
/* The inode of the initial PID namespace (PROC_PID_INIT_INO). */
#define HOST_PID_NAMESPACE 0xeffffffcu

/* Without CAP_SYS_RESOURCE, the inherited hard limit stays. */
static void raise_rlimit(unsigned resource, rlim_t soft, rlim_t hard)
{
    struct rlimit old;
    if (getrlimit(resource, &old) < 0)
        return;
    soft = max_u64(soft, old.rlim_cur);
    if (setrlimit(resource, &(struct rlimit){soft, max_u64(hard, old.rlim_max)}) < 0)
        (void)setrlimit(resource, &(struct rlimit){min_u64(soft, old.rlim_max), old.rlim_max});
}

void host_reset_process(void)
{
    static const unsigned unlimited[] = {RLIMIT_AS, RLIMIT_CPU, RLIMIT_DATA, RLIMIT_FSIZE,
                                         RLIMIT_NPROC};
    sigset_t none;
    umask(022);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGCHLD, SIG_DFL); /* If it is ignored, the kernel discards exit codes. */
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    for (size_t i = 0; i < ARRAY_LENGTH(unlimited); i++)
        raise_rlimit(unlimited[i], RLIM_INFINITY, RLIM_INFINITY);
    raise_rlimit(RLIMIT_NOFILE, FILES_SOFT, FILES_HARD);
    raise_rlimit(RLIMIT_STACK, STACK_SOFT_BYTES, RLIM_INFINITY);
    /* The OOM killer picks pods before the agent. The kubelet uses the same value. */
    (void)file_write_setting("/proc/self/oom_score_adj", "-999");
}

bool host_owns_kernel(void)
{
    struct stat pids, network, init_network;
    return stat("/proc/self/ns/pid", &pids) == 0 && pids.st_ino == HOST_PID_NAMESPACE &&
           stat("/proc/self/ns/net", &network) == 0 && stat("/proc/1/ns/net", &init_network) == 0 &&
           network.st_ino == init_network.st_ino;
}

/* Returns 0 if the setting is missing. */
static uint64_t read_sysctl(const char *sysctl_dir, const char *name)
{
    char path[PATH_MAX], text[32];
    TEXT_FORMAT(path, "%s/%s", sysctl_dir, name);
    return file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0 ? strtoull(text, NULL, 10) : 0;
}

static void raise_sysctl(const char *sysctl_dir, const char *name, uint64_t wanted)
{
    char path[PATH_MAX], text[32];
    const uint64_t value = read_sysctl(sysctl_dir, name);
    TEXT_FORMAT(path, "%s/%s", sysctl_dir, name);
    TEXT_FORMAT(text, "%" PRIu64, wanted);
    if (value != 0 && value < wanted) /* 0 is never a default, and can mean unlimited. */
        (void)file_write_setting(path, text);
}

void host_raise_kernel_limits(const char *sysctl_dir, uint64_t cpus_count)
{
    const uint64_t connections_max = 32768 * max_u64(cpus_count, 4);
    raise_sysctl(sysctl_dir, "net/netfilter/nf_conntrack_max", connections_max);
    raise_sysctl(sysctl_dir, "net/netfilter/nf_conntrack_buckets", connections_max / 4);
    raise_sysctl(sysctl_dir, "kernel/keys/root_maxkeys", 1000000);
    raise_sysctl(sysctl_dir, "kernel/keys/root_maxbytes", 25000000);
    raise_sysctl(sysctl_dir, "fs/inotify/max_user_instances", 1024);
}

struct limit_usage host_tracked_connections(const char *sysctl_dir)
{
    return (struct limit_usage){read_sysctl(sysctl_dir, "net/netfilter/nf_conntrack_count"),
                                read_sysctl(sysctl_dir, "net/netfilter/nf_conntrack_max")};
}
