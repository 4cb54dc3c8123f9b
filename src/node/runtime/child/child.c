#include "src/node/runtime/child/child.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include <linux/capability.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "os/file.h"
#include "os/user_namespace.h"
#include "runtime/root.h"
#include "src/node/runtime/child/hooks.h"
#include "src/node/runtime/child/mount_tree.h"
#include "src/node/runtime/child/propagation.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/child/user_namespace.h"
#include "tar/writer.h"

[[noreturn]] static void exit_with_failure(int error_fd, const struct step_failure *failure)
{
    ssize_t ignored = write(error_fd, failure, sizeof(*failure));
    (void)ignored;
    _exit(128);
}

/* Performs the first setup steps, which all children share. */
static int begin(const struct launch_cgroups *cgroups, const struct child_fds *fds,
                 struct step_failure *failure)
{
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    umask(022);
    setup_close_others(fds);
    if (setsid() < 0)
        return step_fail(failure, STEP_NAMESPACES, errno, "setsid");
    return setup_cgroups(cgroups, failure);
}

/* Redirects the standard streams. Call after pivot_root(), so that the container never holds the
 * host's /dev/null. */
static int set_stdio(const struct child_fds *fds, struct step_failure *failure)
{
    int null_fd = open("/dev/null", O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (null_fd < 0)
        return step_fail(failure, STEP_STREAMS, errno, "/dev/null");
    if (dup2(null_fd, STDIN_FILENO) < 0 || dup2(fds->stdout_fd, STDOUT_FILENO) < 0 ||
        dup2(fds->stderr_fd, STDERR_FILENO) < 0)
        return step_fail(failure, STEP_STREAMS, errno,
                         "cannot redirect the container's stdin, stdout and stderr");
    return 0;
}

/* Makes the terminal available as /dev/console, to which init systems write. This is not possible
 * if a read-only volume covers /dev. On a Bidirectional volume, it would replace the host's
 * console.
 */
static void mount_console(void)
{
    fd_auto_t root_fd = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
    fd_auto_t target_fd = root_open_file(root_fd, "/dev/console");
    fd_auto_t tree_fd = tree_copy(STDIN_FILENO, 0);
    if (target_fd >= 0 && tree_fd >= 0 && !propagation_is_on(target_fd))
        (void)tree_attach(tree_fd, target_fd, 0);
}

/* Sets up the streams of an attachable container. Also sets the controlling terminal, unless the
 * container runs under our init (child/pause.c). */
static int set_streams(const struct runtime_container *container, const struct child_fds *fds,
                       struct step_failure *failure)
{
    const struct launch_streams streams = {.wanted = true, .terminal = container->terminal};
    if (setup_streams(fds->channel_fd, &streams, failure) < 0)
        return -1;
    if (container->terminal)
        mount_console();
    if (container->terminal && !container->init_process && ioctl(STDIN_FILENO, TIOCSCTTY, 0) < 0)
        return step_fail(failure, STEP_STREAMS, errno,
                         "cannot set the container's controlling terminal");
    return 0;
}

/* Changes the owner of the standard streams to host user `uid`, because programs reopen them by
 * name, such as /dev/stdout. */
static int chown_streams(uint32_t uid, struct step_failure *failure)
{
    if (isatty(STDIN_FILENO) && fchown(STDIN_FILENO, uid, (gid_t)-1) < 0)
        return step_fail(failure, STEP_USER, errno, "cannot change the terminal's owner to user %u",
                         uid);
    (void)!fchown(STDOUT_FILENO, uid, (gid_t)-1);
    (void)!fchown(STDERR_FILENO, uid, (gid_t)-1);
    return 0;
}

/* Confinement settings that are not part of the container spec. */
struct confinement {
    const char *pod_id;
    uint32_t users_base;
    bool creates_mounts; /* True for the container's first process. */
    uint64_t caps_mask;
    const uint8_t *bpf;
    size_t bpf_bytes;
    bool bpf_last; /* The filter is installed later, by setup_exec(). */
};

/* Enters the pod's user namespace as root. The first process also gets a new mount namespace, in
 * which CAP_SYS_ADMIN allows mounting. Inherited mounts stay locked (mount_namespaces(7)). */
static int enter_users(const struct confinement *confinement, int users_fd,
                       struct step_failure *failure)
{
    if (users_fd < 0)
        return 0;
    if (setns(users_fd, CLONE_NEWUSER) < 0 ||
        (confinement->creates_mounts && unshare(CLONE_NEWNS) < 0))
        return step_fail(failure, STEP_IDENTITY, errno, "cannot enter the pod's user namespace");
    return 0;
}

static int report_ready(int error_fd, const struct passwd_identity *identity,
                        struct step_failure *failure)
{
    char message[1 + RUNTIME_USER_BYTES_MAX] = {CHILD_READY_AS};
    passwd_format(identity, message + 1);
    return write(error_fd, message, sizeof(message)) == sizeof(message)
               ? 0
               : step_fail(failure, STEP_EXEC, errno, "report");
}

/* Performs the last setup steps, inside the container's mounts: user, limits, seccomp and
 * capabilities. */
static int confine(const struct runtime_container *container, const struct confinement *confinement,
                   const struct child_fds *fds, struct passwd_identity *ret_identity,
                   struct step_failure *failure)
{
    struct passwd_identity identity;
    if (setup_user(container, &identity, failure) < 0 ||
        chown_streams(confinement->users_base + identity.uid, failure) < 0 ||
        setup_limits(container, failure) < 0 || setup_keyring(confinement->pod_id, failure) < 0 ||
        enter_users(confinement, fds->users_fd, failure) < 0)
        return -1;
    /* Install seccomp before dropping capabilities, because it needs CAP_SYS_ADMIN unless
     * no_new_privs is set. The profile allows the remaining system calls. */
    if ((!confinement->bpf_last &&
         setup_seccomp(confinement->bpf, confinement->bpf_bytes, failure) < 0) ||
        setup_identity(&identity, confinement->caps_mask, container->no_new_privs, failure) < 0)
        return -1;
    *ret_identity = identity;
    return report_ready(fds->error_fd, &identity, failure);
}

/* Executes the container's command. Returns only on failure. */
static void run_program(const struct runtime_container *container,
                        const struct confinement *confinement, struct setup_program *how,
                        const struct child_fds *fds, struct step_failure *failure)
{
    if (confinement->bpf_last) {
        how->bpf = confinement->bpf;
        how->bpf_bytes = confinement->bpf_bytes;
    }
    (void)setup_exec(container, how, fds, failure);
}

static int enter_pod(const struct launch_container *launch, int pidfd, struct setup_binds *binds,
                     struct step_failure *failure)
{
    if (setup_open_binds(launch, RUNTIME_PROPAGATION_NODE, -1, binds, failure) < 0)
        return -1;
    /* In a user namespace, the host network belongs to another. It cannot be entered, but this
     * process is in it already. */
    const int namespaces = CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS;
    if (setns(pidfd, namespaces | CLONE_NEWNET) < 0 &&
        (errno != EPERM || !in_user_namespace() || setns(pidfd, namespaces) < 0))
        return step_fail(failure, STEP_NAMESPACES, errno, "cannot enter the pod's namespaces");
    if (setup_open_binds(launch, RUNTIME_PROPAGATION_POD, -1, binds, failure) < 0)
        return -1;
    if (unshare(CLONE_NEWNS | CLONE_NEWCGROUP) < 0)
        return step_fail(failure, STEP_NAMESPACES, errno,
                         "cannot create mount and cgroup namespaces");
    /* Let the host's unmounts propagate into this namespace. Nothing propagates back, except
     * through the volumes that were opened earlier. */
    if (mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return step_fail(failure, STEP_NAMESPACES, errno,
                         "cannot set mount propagation in the new mount namespace");
    return 0;
}

static int create_root(const struct launch_container *launch, const struct child_fds *fds,
                       struct setup_binds *binds, struct step_failure *failure)
{
    const struct hook_caller hooks = {.launch = launch, .pid = getpid()};
    const int users_fd = fds->users_fd;
    int root_fd;
    if (setup_open_binds(launch, RUNTIME_PROPAGATION_NONE, users_fd, binds, failure) < 0 ||
        setup_rootfs(launch, users_fd, &root_fd, failure) < 0)
        return -1;
    /* From here on, new files in the root filesystem belong to the pod's root user. */
    if (users_set_fs_ids(launch->users_base) < 0)
        return step_fail(failure, STEP_IDENTITY, errno,
                         "cannot set the file system user and group IDs");
    if (setup_libraries(&launch->container, root_fd, failure) < 0 ||
        setup_writable_dirs(&launch->container, root_fd, failure) < 0 ||
        setup_proc(root_fd, failure) < 0 || setup_sys(launch, root_fd, failure) < 0 ||
        setup_dev(launch, root_fd, failure) < 0 ||
        setup_attach_binds(launch, root_fd, binds, failure) < 0)
        return -1;
    if (hooks_report_created(fds->hooks_fd, failure) < 0 ||
        hooks_run(&hooks, RUNTIME_HOOK_CREATE_CONTAINER, failure) < 0 ||
        setup_pivot(root_fd, failure) < 0)
        return -1;
    return launch->container.privileged ? 0 : setup_masks(failure);
}

/* Makes the root read-only if requested. Must be the last mount step, after all mount points and
 * the working directory have been created. */
static int freeze_root(bool read_only, struct step_failure *failure)
{
    unsigned long flags = MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NODEV;
    if (read_only && mount(NULL, "/", NULL, flags, NULL) < 0)
        return step_fail(failure, STEP_ROOTFS, errno,
                         "cannot make the container's root file system read-only");
    return 0;
}

static struct confinement confinement_of(const struct launch_container *launch)
{
    return (struct confinement){.pod_id = launch->pod_id,
                                .users_base = launch->users_base,
                                .creates_mounts = true,
                                .caps_mask = launch->caps_mask,
                                .bpf = launch->bpf,
                                .bpf_bytes = launch->bpf_bytes,
                                .bpf_last = launch->bpf_last};
}

/* Executes a startContainer hook, which the image may have replaced. It is confined like the
 * container, and cannot trace its parent, which still has descriptors of the host. */
static void execute_in_container(const struct hook_caller *caller, const struct runtime_hook *hook,
                                 struct step_failure *failure)
{
    const struct child_fds *inherited = caller->context;
    const struct child_fds fds = {.error_fd = memfd_create("unread", MFD_CLOEXEC),
                                  .pause_image_fd = inherited->pause_image_fd,
                                  .users_fd = inherited->users_fd};
    struct confinement confinement = confinement_of(caller->launch);
    struct runtime_container container = caller->launch->container;
    struct passwd_identity identity;
    confinement.caps_mask &= ~(UINT64_C(1) << CAP_SYS_PTRACE);
    container.argv = hook->args_count > 0 ? hook->args : &hook->path;
    container.argv_count = hook->args_count > 0 ? hook->args_count : 1;
    container.env = hook->env;
    container.env_count = hook->env_count;
    setup_close_others(&fds);
    if (confine(&container, &confinement, &fds, &identity, failure) == 0)
        run_program(&container, &confinement,
                    &(struct setup_program){.path = hook->path,
                                            .hostname = caller->launch->hostname,
                                            .home = identity.home},
                    &fds, failure);
}

void child_container(const struct launch_container *launch, const struct child_fds *fds)
{
    struct step_failure failure;
    struct setup_binds binds;
    const struct runtime_container *container = &launch->container;
    const struct confinement confinement = confinement_of(launch);
    const struct hook_caller hooks = {launch, getpid(), execute_in_container, fds};
    struct passwd_identity identity;
    if (begin(&launch->cgroups, fds, &failure) < 0 ||
        setup_oom_score(container->oom_score_adj, &failure) < 0 ||
        enter_pod(launch, fds->target_pidfd, &binds, &failure) < 0 ||
        create_root(launch, fds, &binds, &failure) < 0 ||
        setup_cwd(container->cwd, true, &failure) < 0 ||
        freeze_root(container->read_only_rootfs, &failure) < 0 ||
        hooks_run(&hooks, RUNTIME_HOOK_START_CONTAINER, &failure) < 0 ||
        (fds->channel_fd >= 0 ? set_streams(container, fds, &failure) : set_stdio(fds, &failure)) <
            0)
        exit_with_failure(fds->error_fd, &failure);
    hooks_report_starting(fds->hooks_fd);
    if (confine(container, &confinement, fds, &identity, &failure) == 0)
        run_program(container, &confinement,
                    &(struct setup_program){.hostname = launch->hostname,
                                            .home = identity.home,
                                            .with_init = container->init_process},
                    fds, &failure);
    exit_with_failure(fds->error_fd, &failure);
}

void child_exec(const struct launch_exec *launch, const struct child_fds *fds)
{
    struct step_failure failure;
    const struct confinement confinement = {.pod_id = launch->pod_id,
                                            .users_base = launch->users_base,
                                            .caps_mask = launch->caps_mask,
                                            .bpf = launch->bpf,
                                            .bpf_bytes = launch->bpf_bytes,
                                            .bpf_last = launch->bpf_last};
    struct passwd_identity identity;
    /* Joining the PID namespace affects only later children (setns(2)). */
    const int namespaces =
        CLONE_NEWNS | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWNET | CLONE_NEWCGROUP | CLONE_NEWPID;
    if (begin(&launch->cgroups, fds, &failure) < 0 ||
        setup_oom_score(launch->container.oom_score_adj, &failure) < 0)
        exit_with_failure(fds->error_fd, &failure);
    if (launch->copy_out != NULL)
        tar_writer_preload();
    if (setns(fds->target_pidfd, namespaces) < 0) {
        step_fail(&failure, STEP_NAMESPACES, errno, "cannot enter the container's namespaces");
        exit_with_failure(fds->error_fd, &failure);
    }
    if (users_set_fs_ids(launch->users_base) < 0) {
        step_fail(&failure, STEP_IDENTITY, errno, "cannot set the file system user and group IDs");
        exit_with_failure(fds->error_fd, &failure);
    }
    if ((launch->streams.wanted ? setup_streams(fds->channel_fd, &launch->streams, &failure)
                                : set_stdio(fds, &failure)) < 0)
        exit_with_failure(fds->error_fd, &failure);
    if (setup_cwd(launch->container.cwd, false, &failure) < 0 ||
        confine(&launch->container, &confinement, fds, &identity, &failure) < 0)
        exit_with_failure(fds->error_fd, &failure);
    if (launch->copy_out != NULL || launch->copy_in != NULL)
        child_copy(launch);
    run_program(&launch->container, &confinement,
                &(struct setup_program){
                    .hostname = launch->hostname, .home = identity.home, .with_init = true},
                fds, &failure);
    exit_with_failure(fds->error_fd, &failure);
}
