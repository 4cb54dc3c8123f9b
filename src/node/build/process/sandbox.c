#include "sandbox.h"

#include <errno.h>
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
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "build/builder.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "runtime/join.h"
#include "runtime/root.h"

/* After a cancellation, the builder has this long to save its finished steps in the cache. */
#define CANCEL_S      5
#define ETC_BYTES_MAX ((size_t)1 << 20)
/* Lower than that of a RUN step, so that the builder survives to report why the step died. */
#define OOM_SCORE_ADJ "500"

/* ---- The parent */

static _Noreturn void supervise(pid_t child, const sigset_t *signals)
{
    int status = 0;
    while (waitpid(child, &status, WNOHANG) == 0) {
        int number = sigwaitinfo(signals, NULL);
        if (number == SIGTERM)
            (void)alarm(CANCEL_S);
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
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGALRM);
    (void)sigaddset(&signals, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &signals, &before);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    pid_t child = unshare(CLONE_NEWPID) < 0 ? -1 : fork();
    if (child < 0)
        return error_set_errno(error, errno, "cannot create a PID namespace for the build");
    if (child > 0)
        supervise(child, &signals);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    /* The first process of a PID namespace ignores the signals for which it has no handler. */
    (void)signal(SIGTERM, on_terminate);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    if (setns(BUILDER_FD_NETNS, CLONE_NEWNET) < 0 ||
        unshare(CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS) < 0 ||
        mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return error_set_errno(error, errno, "cannot enter the namespaces of the build");
    (void)close(BUILDER_FD_NETNS);
    return 0;
}

/* ---- Cgroups */

/* Moves a process to `leaf` in a cgroup directory, or to the directory itself for ".". */
static int move_to(const char *directory, const char *leaf, const char *pid, struct error *error)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", directory, leaf);
    if (mkdir(path, 0755) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cannot create cgroup %s", path);
    (void)snprintf(path, sizeof(path), "%s/%s/cgroup.procs", directory, leaf);
    return file_write_setting(path, pid) < 0 ? error_set_errno(error, errno, "%s", path) : 0;
}

/* Cgroup v2 gives controllers to the children of a cgroup, such as those of RUN steps, only if it
 * has no processes itself (cgroups(7)). Call this in the host's PID namespace, where the
 * container's process is visible. */
static int vacate(const char *directory, struct error *error)
{
    char path[PATH_MAX], pids[256], *rest = NULL;
    (void)snprintf(path, sizeof(path), "%s/cgroup.procs", directory);
    if (file_read_string(AT_FDCWD, path, pids, sizeof(pids)) < 0)
        return error_set_errno(error, errno, "%s", path);
    if (strchr(pids, '\n') != strrchr(pids, '\n'))
        return error_set(error, ERROR_CONFLICT, "the build's container runs other processes");
    const char *pid = strtok_r(pids, "\n", &rest);
    return pid != NULL ? move_to(directory, "pause", pid, error) : 0;
}

static int join_cgroups(const json_t *setup, struct error *error)
{
    const char *unified = field_text(setup, "unified");
    JSON_ARRAY_FOREACH (item, json_object_get(setup, "v1"))
        if (move_to(json_text(item), ".", "0", error) < 0)
            return -1;
    (void)file_write_setting("/proc/self/oom_score_adj", OOM_SCORE_ADJ);
    return unified[0] != '\0' ? move_to(unified, "builder", "0", error) : 0;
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
    if (create_directories(target) < 0 ||
        mount(source, target, NULL, MS_BIND | (flags & MS_REC), NULL) < 0 ||
        ((flags & (MS_RDONLY | MS_NODEV)) != 0 &&
         mount(NULL, target, NULL, MS_REMOUNT | MS_BIND | flags, NULL) < 0))
        return error_set_errno(error, errno, "cannot mount %s for the build", source);
    return 0;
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
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        if (access(paths[i], F_OK) == 0 &&
            bind_directory(paths[i], paths[i] + 1, MS_RDONLY | MS_NOSUID | MS_NODEV, error) < 0)
            return -1;
    return 0;
}

static int copy_from_pod(const char *etc_dir, const char *name, struct error *error)
{
    char path[PATH_MAX];
    buf_auto_t text = BUF_INIT;
    (void)snprintf(path, sizeof(path), "%s/%s", etc_dir, name);
    int result = file_read(AT_FDCWD, path, O_NONBLOCK, ETC_BYTES_MAX, &text, error);
    (void)snprintf(path, sizeof(path), "etc/%s", name);
    fd_auto_t fd = result == 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644) : -1;
    if (result == 0 && (fd < 0 || fd_write_all(fd, text.data, text.size_bytes) < 0))
        result = error_set_errno(error, errno, "cannot write /%s for the build", path);
    return result;
}

static int create_root(const json_t *setup, struct error *error)
{
    const char *scratch = field_text(setup, "scratch"), *etc = field_text(setup, "etc");
    const char *images = field_text(setup, "images");
    if (chdir(scratch) < 0 || mkdir("root", 0700) < 0 ||
        mount("tmpfs", "root", "tmpfs", MS_NOSUID, "mode=755") < 0 || chdir("root") < 0 ||
        mkdir("etc", 0755) < 0 || mkdir("tmp", 0700) < 0 || mkdir("dev", 0755) < 0 ||
        mknod("dev/null", S_IFCHR | 0666, makedev(1, 3)) < 0 ||
        mknod("dev/urandom", S_IFCHR | 0666, makedev(1, 9)) < 0 || mkdir("proc", 0555) < 0 ||
        mount("proc", "proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) < 0)
        return error_set_errno(error, errno, "cannot create the root directory of the build");
    /* RUN steps can create device files in the scratch directory, through their mounts. */
    if (bind_directory(scratch, "." SANDBOX_DATA_DIR, MS_NODEV, error) < 0 ||
        (images[0] != '\0' &&
         bind_directory(images, "." SANDBOX_DATA_DIR "/images", MS_RDONLY, error) < 0) ||
        bind_directory("/sys/fs/cgroup", "sys/fs/cgroup", MS_REC, error) < 0 ||
        bind_host_directories(error) < 0 || copy_from_pod(etc, "resolv.conf", error) < 0 ||
        copy_from_pod(etc, "hosts", error) < 0)
        return -1;
    fd_auto_t root_fd = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    return runtime_pivot_root(root_fd, error);
}

int builder_sandbox_enter(const json_t *setup, struct error *error)
{
    const char *unified = field_text(setup, "unified");
    (void)umask(022);
    if (unified[0] != '\0' && vacate(unified, error) < 0)
        return -1;
    return fork_namespaces(error) < 0 || join_cgroups(setup, error) < 0 ||
                   create_root(setup, error) < 0
               ? -1
               : 0;
}
