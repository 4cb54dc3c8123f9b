/* Enters the pod's network and cgroup, a private root directory and a user namespace. */
#include "src/node/builder/sandbox.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "builder/builder.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "runtime/join.h"
#include "runtime/root.h"

/* After a cancellation, the builder has this long to save its finished steps in the cache. */
#define CANCEL_S        5
#define KERNEL_FS_FLAGS (MS_NOSUID | MS_NODEV | MS_NOEXEC)
#define ETC_BYTES_MAX   ((size_t)1 << 20)
/* Lower than that of a RUN step, so that the builder survives to report why the step died. */
#define OOM_SCORE_ADJ "500"
/* The host IDs of every builder. They are above those of pods and of systemd. Builders can share
 * them, because they share no process and no writable file. */
#define USERS_BASE  0x80000000U
#define USERS_COUNT 0x7fff0000U

/* ---- The parent */

[[noreturn]] static void supervise(pid_t child, const sigset_t *signals)
{
    int status = 0;
    while (waitpid(child, &status, WNOHANG) == 0) {
        int number = sigwaitinfo(signals, NULL);
        if (number == SIGTERM)
            alarm(CANCEL_S);
        if (number == SIGTERM || number == SIGALRM)
            (void)kill(child, number == SIGTERM ? SIGTERM : SIGKILL);
    }
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

static void on_terminate(int number)
{
    _exit(128 + number);
}

static int fork_namespaces(struct error *error)
{
    sigset_t signals, before;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGALRM);
    sigaddset(&signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &signals, &before);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    pid_t child = unshare(CLONE_NEWPID) < 0 ? -1 : fork();
    if (child < 0)
        return error_set_errno(error, errno, "cannot create a PID namespace for the build");
    if (child > 0)
        supervise(child, &signals);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    /* The first process of a PID namespace ignores the signals for which it has no handler. */
    signal(SIGTERM, on_terminate);
    sigprocmask(SIG_SETMASK, &before, NULL);
    if (setns(BUILDER_FD_NETNS, CLONE_NEWNET) < 0 ||
        unshare(CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS) < 0 ||
        mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return error_set_errno(error, errno, "cannot enter the namespaces of the build");
    close(BUILDER_FD_NETNS);
    return 0;
}

/* ---- Cgroups */

/* Calls `use` for each directory of the container's cgroup. */
static int each_cgroup(const json_t *setup,
                       int (*use)(const json_t *setup, const char *directory, struct error *error),
                       struct error *error)
{
    const char *unified = field_text(setup, "unified");
    JSON_ARRAY_FOREACH (item, json_object_get(setup, "v1"))
        if (use(setup, json_text(item), error) < 0)
            return -1;
    return unified[0] != '\0' ? use(setup, unified, error) : 0;
}

static int join_cgroup(const json_t *setup, const char *directory, struct error *error)
{
    char path[PATH_MAX];
    TEXT_FORMAT(path, "%s/cgroup.procs", directory);
    return file_write_setting(path, "0") < 0 ? error_set_errno(error, errno, "%s", path) : 0;
}

/* ---- The user namespace */

/* Returns true if the error means that this host cannot provide a user namespace at all. The
 * builder may then run as root, so a failure that a tenant could provoke, such as reaching a limit,
 * must not count. */
static bool is_permanent(const struct error *error)
{
    char limit[16];
    if (error->errnum != ENOSPC)
        return error->code == ERROR_UNSUPPORTED || error->errnum == EINVAL ||
               error->errnum == EPERM || error->errnum == ENOTSUP;
    (void)file_read_string(AT_FDCWD, "/proc/sys/user/max_user_namespaces", limit, sizeof(limit));
    return string_equal(limit, "0\n");
}

static int check_host(const char *directory, struct error *error)
{
    if (getxattr(directory, "user.overlay.opaque", NULL, 0) < 0 && errno != ENODATA)
        return error_set_errno(error, errno, "cannot use user.* attributes in the data directory");
    return runtime_try_users(directory, error);
}

/* Leaves `*ret_fd` unchanged if the builder gets no user namespace. */
static int create_users(const json_t *setup, int *ret_fd, struct error *ret_why_root,
                        struct error *error)
{
    if (json_object_get(setup, "source") != NULL) /* A download drops all privileges. */
        return 0;
    if (check_host(field_text(setup, "scratch"), error) == 0)
        return (*ret_fd = runtime_create_users(USERS_BASE, USERS_COUNT, error)) < 0 ? -1 : 0;
    if (!is_permanent(error) || json_is_true(json_object_get(setup, "needsUserNamespace")))
        return error_prefix(error, "the builder needs a user namespace");
    *ret_why_root = *error;
    *error = ERROR_INIT;
    return 0;
}

/* The new mount namespace locks the mounts and their flags (mount_namespaces(7)). */
static int enter_users(int users_fd, struct error *error)
{
    if (chown("/tmp", USERS_BASE, USERS_BASE) < 0 || setns(users_fd, CLONE_NEWUSER) < 0 ||
        setgroups(0, NULL) < 0 || setresgid(0, 0, 0) < 0 || setresuid(0, 0, 0) < 0 ||
        unshare(CLONE_NEWNS) < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
        return error_set_errno(error, errno, "cannot enter the user namespace of the build");
    return 0;
}

/* ---- The root directory. Targets are relative to it, because it is the current directory. */

static int create_directories(const char *target)
{
    fd_auto_t root_fd = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = root_open_dir(root_fd, target, true);
    fd_close(fd);
    return fd < 0 ? -1 : 0;
}

static int bind_directory(const char *source, const char *target, unsigned long flags,
                          struct error *error)
{
    if (create_directories(target) < 0 || mount(source, target, NULL, MS_BIND, NULL) < 0 ||
        mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | flags, NULL) < 0)
        return error_set_errno(error, errno, "cannot mount %s for the build", source);
    return 0;
}

/* Binds a directory whose files keep their owners on disk, also in the user namespace. RUN steps
 * could otherwise use the device files that they create. */
static int bind_data(const char *source, const char *target, bool is_read_only, int users_fd,
                     struct error *error)
{
    if (users_fd < 0)
        return bind_directory(source, target, MS_NODEV | (is_read_only ? MS_RDONLY : 0), error);
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_IDMAP | MOUNT_ATTR_NODEV |
                                                (is_read_only ? MOUNT_ATTR_RDONLY : 0),
                                    .userns_fd = (unsigned)users_fd};
    fd_auto_t tree_fd = open_tree(AT_FDCWD, source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (tree_fd < 0 || create_directories(target) < 0 ||
        mount_setattr(tree_fd, "", AT_EMPTY_PATH, &attributes, sizeof(attributes)) < 0 ||
        move_mount(tree_fd, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) < 0)
        return error_set_errno(error, errno, "cannot mount %s for the build", source);
    return 0;
}

/* Shows the container's cgroup as the root of its hierarchy, where programs look for limits. */
static int bind_cgroup(const json_t *setup, const char *directory, struct error *error)
{
    char target[PATH_MAX];
    TEXT_FORMAT(target, ".%.*s", (int)(strlen(directory) - strlen(field_text(setup, "cgroup"))),
                directory);
    return bind_directory(directory, target, MS_RDONLY | KERNEL_FS_FLAGS, error);
}

/* Creates /dev, /proc and /sys. RUN steps get their devices from here. */
static int mount_kernel(const json_t *setup, struct error *error)
{
    static const struct {
        const char *path;
        unsigned int major, minor;
    } devices[] = {{"dev/null", 1, 3},   {"dev/zero", 1, 5},    {"dev/full", 1, 7},
                   {"dev/random", 1, 8}, {"dev/urandom", 1, 9}, {"dev/tty", 5, 0}};
    if (mkdir("dev", 0755) < 0 || mkdir("proc", 0555) < 0 || mkdir("sys", 0555) < 0 ||
        mount("proc", "proc", "proc", KERNEL_FS_FLAGS, NULL) < 0 ||
        mount("sysfs", "sys", "sysfs", MS_RDONLY | KERNEL_FS_FLAGS, NULL) < 0 ||
        mount("tmpfs", "sys/fs/cgroup", "tmpfs", KERNEL_FS_FLAGS, "mode=755") < 0)
        return error_set_errno(error, errno, "cannot mount /proc and /sys for the build");
    for (size_t i = 0; i < ARRAY_LENGTH(devices); i++)
        if (mknod(devices[i].path, S_IFCHR, makedev(devices[i].major, devices[i].minor)) < 0 ||
            chmod(devices[i].path, 0666) < 0)
            return error_set_errno(error, errno, "cannot create /%s for the build",
                                   devices[i].path);
    return each_cgroup(setup, bind_cgroup, error);
}

/* Adds the CA certificates, for ADD, and the libraries of a dynamically linked executable. */
static int bind_host_directories(struct error *error)
{
    static const char *const paths[] = {"/etc/ssl/certs",
                                        "/etc/pki/ca-trust",
                                        "/etc/pki/tls/certs",
                                        "/var/lib/ca-certificates",
                                        "/lib",
                                        "/lib64"};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        if (access(paths[i], F_OK) == 0 &&
            bind_directory(paths[i], paths[i] + 1, MS_RDONLY | MS_NOSUID | MS_NODEV, error) < 0)
            return -1;
    return 0;
}

static int copy_from_pod(const char *etc_dir, const char *name, struct error *error)
{
    char path[PATH_MAX];
    buf_auto_t text = BUF_INIT;
    TEXT_FORMAT(path, "%s/%s", etc_dir, name);
    int result = file_read(AT_FDCWD, path, O_NONBLOCK, ETC_BYTES_MAX, &text, error);
    TEXT_FORMAT(path, "etc/%s", name);
    fd_auto_t fd = result == 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644) : -1;
    if (result == 0 && (fd < 0 || fd_write_all(fd, text.data, text.size_bytes) < 0))
        result = error_set_errno(error, errno, "cannot write /%s for the build", path);
    return result;
}

static int create_root(const json_t *setup, int users_fd, struct error *error)
{
    const char *scratch = field_text(setup, "scratch"), *etc = field_text(setup, "etc");
    const char *images = field_text(setup, "images");
    if (chdir(scratch) < 0 || mkdir("images", 0700) < 0 || mkdir("root", 0700) < 0 ||
        mount("tmpfs", "root", "tmpfs", MS_NOSUID, "mode=755") < 0 || chdir("root") < 0 ||
        mkdir("etc", 0755) < 0 || mkdir("tmp", 0700) < 0)
        return error_set_errno(error, errno, "cannot create the root directory of the build");
    if (mount_kernel(setup, error) < 0 ||
        bind_data(scratch, "." SANDBOX_DATA_DIR, false, users_fd, error) < 0 ||
        (images[0] != '\0' &&
         bind_data(images, "." SANDBOX_DATA_DIR "/images", true, users_fd, error) < 0) ||
        bind_host_directories(error) < 0 || copy_from_pod(etc, "resolv.conf", error) < 0 ||
        copy_from_pod(etc, "hosts", error) < 0)
        return -1;
    fd_auto_t root_fd = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    return runtime_pivot_root(root_fd, error);
}

int builder_sandbox_enter(const json_t *setup, struct error *ret_why_root, struct error *error)
{
    fd_auto_t users_fd = -1;
    umask(022);
    if (create_users(setup, &users_fd, ret_why_root, error) < 0 || fork_namespaces(error) < 0 ||
        each_cgroup(setup, join_cgroup, error) < 0)
        return -1;
    (void)file_write_setting("/proc/self/oom_score_adj", OOM_SCORE_ADJ);
    if (create_root(setup, users_fd, error) < 0)
        return -1;
    return users_fd >= 0 ? enter_users(users_fd, error) : 0;
}
