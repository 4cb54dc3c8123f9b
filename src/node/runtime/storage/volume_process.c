#include "src/node/runtime/storage/volume_process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <sys/prctl.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/kill.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/storage/file_copy.h"

struct volume_process {
    struct volume_request request;
    struct runtime_pod pod;
    struct arena arena;
    char volume_dir[RUNTIME_PATH_BYTES_MAX]; /* The current volume. */
    char empty_dir[RUNTIME_PATH_BYTES_MAX];
    struct buf kept;
};

/* ---- What a pod needs */

/* The CSI module sets the group of an external volume. */
static bool volume_gets_group(const struct runtime_pod *pod, const struct runtime_volume *volume)
{
    return pod->has_fs_group && (volume->is_seeded || (volume->kind == RUNTIME_VOLUME_HOST_PATH &&
                                                       !volume->is_external));
}

static bool mount_gets_files(const struct runtime_mount *mount, const struct runtime_volume *volume)
{
    return mount->gets_files && string_equal(mount->volume, volume->name);
}

static bool volume_needs_work(const struct runtime_pod *pod, const struct runtime_volume *volume)
{
    for (size_t i = 0; i < pod->containers_count; i++)
        for (size_t j = 0; j < pod->containers[i].mounts_count; j++)
            if (mount_gets_files(&pod->containers[i].mounts[j], volume))
                return true;
    return volume->is_seeded || (volume->persistent && volume_gets_group(pod, volume));
}

bool volume_process_is_needed(const struct runtime_pod *pod)
{
    for (size_t i = 0; i < pod->volumes_count; i++)
        if (volume_needs_work(pod, &pod->volumes[i]))
            return true;
    return false;
}

/* ---- One volume */

static struct seed describe_seed(const struct volume_process *process,
                                 const struct runtime_container *container, const char *image_path)
{
    return (struct seed){
        .volume_dir = process->volume_dir,
        .image_path = image_path,
        .image = {.layers = container->layers, .layers_count = container->layers_count},
        .empty_dir = process->empty_dir};
}

/* Uses the container's first mount of the whole volume, if it has one. */
static int seed_from(const struct volume_process *process,
                     const struct runtime_container *container, const struct runtime_volume *volume,
                     struct error *error)
{
    for (size_t i = 0; i < container->mounts_count; i++) {
        const struct runtime_mount *mount = &container->mounts[i];
        const struct seed seed = describe_seed(process, container, mount->target);
        if (mount->sub_path == NULL && string_equal(mount->volume, volume->name))
            return seed_volume(&seed, error);
    }
    return 0;
}

static struct runtime_volume layers_of_volume(const struct runtime_pod *pod, const char *name)
{
    for (size_t i = 0; name != NULL && i < pod->volumes_count; i++) {
        const struct runtime_volume *volume = &pod->volumes[i];
        if (volume->kind == RUNTIME_VOLUME_IMAGE && string_equal(volume->name, name))
            return (struct runtime_volume){.layers = volume->layers,
                                           .layers_count = volume->layers_count};
    }
    return (struct runtime_volume){.layers_count = 0};
}

static int copy_files_for(struct volume_process *process, const struct runtime_container *container,
                          const struct runtime_volume *volume, struct error *error)
{
    for (size_t i = 0; i < container->mounts_count; i++) {
        const struct runtime_mount *mount = &container->mounts[i];
        if (!mount_gets_files(mount, volume))
            continue;
        const struct file_copy copy = {.files_dir = string_or_empty(mount->files_dir),
                                       .image = layers_of_volume(&process->pod, mount->files_dir),
                                       .sub_path = string_or_empty(mount->sub_path),
                                       .seed = describe_seed(process, container, "/etc"),
                                       .container = {.name = container->name,
                                                     .user = string_or_empty(container->user),
                                                     .run_as_uid = container->run_as_uid,
                                                     .run_as_gid = container->run_as_gid},
                                       .options = mount->copy,
                                       .is_writer = !mount->read_only,
                                       .kept = &process->kept};
        if (file_copy_run(&copy, error) < 0)
            return -1;
    }
    return 0;
}

/* New files inherit the group of the volume's root, so the rest is not checked (Kubernetes,
 * fsGroupChangePolicy: OnRootMismatch). */
static int apply_fs_group(const char *path, gid_t group, struct error *error)
{
    struct stat status;
    if (stat(path, &status) == 0 && status.st_gid == group && (status.st_mode & S_ISGID) != 0)
        return 0;
    fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 || dirtree_set_group(fd, group) < 0
               ? error_set_errno(error, errno, "cannot apply fsGroup %u to %s", group, path)
               : 0;
}

/* Waits for other pods that are preparing the volume. Each volume has one byte of the lock file. A
 * lock on the directory itself could be held by a container. */
static int lock_volume(int lock_fd, const char *path)
{
    struct stat status;
    if (stat(path, &status) < 0)
        return -1;
    const uint64_t hash = hash64(&status.st_ino, sizeof(status.st_ino), status.st_dev);
    const struct flock range = {.l_type = F_WRLCK, .l_start = (off_t)(hash >> 2), .l_len = 1};
    return fcntl(lock_fd, F_OFD_SETLKW, &range);
}

static int fill_volume(struct volume_process *process, const struct runtime_volume *volume,
                       struct error *error)
{
    const struct runtime_pod *pod = &process->pod;
    if (volume->persistent)
        TEXT_COPY(process->volume_dir, volume->host_path);
    else
        TEXT_FORMAT(process->volume_dir, "%s/%s", process->request.volumes_dir, volume->name);
    fd_auto_t lock_fd = open(process->request.lock_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (lock_fd < 0 || lock_volume(lock_fd, process->volume_dir) < 0)
        return error_set_errno(error, errno, "cannot lock %s", process->volume_dir);
    for (size_t i = 0; i < pod->containers_count && volume->is_seeded; i++)
        if (seed_from(process, &pod->containers[i], volume, error) < 0)
            return -1;
    for (size_t i = 0; i < pod->containers_count; i++)
        if (copy_files_for(process, &pod->containers[i], volume, error) < 0)
            return -1;
    return volume_gets_group(pod, volume)
               ? apply_fs_group(process->volume_dir, pod->fs_group, error)
               : 0;
}

/* ---- The process */

static int enter_pod_cgroup(struct volume_process *process, struct error *error)
{
    char path[GROUPS_PATH_BYTES];
    struct launch_cgroups cgroups;
    struct step_failure failure;
    groups_paths(&process->request.groups, &process->arena, process->pod.id, VOLUME_PROCESS_CGROUP,
                 &cgroups);
    /* If the node runs out of memory, this process is cheaper to lose than any container. */
    if (setup_oom_score(1000, &failure) < 0 || setup_cgroups(&cgroups, &failure) < 0)
        return error_set(error, ERROR_IO, "%s", failure.text);
    if (cgroups.unified == NULL)
        return 0;
    TEXT_FORMAT(path, "%s/cgroup.procs", cgroups.unified);
    return file_write_setting(path, "0") < 0
               ? error_set_errno(error, errno, "cannot join cgroup %s", cgroups.unified)
               : 0;
}

static int read_volume_request(struct volume_process *process, struct error *error)
{
    buf_auto_t input = BUF_INIT;
    const size_t head_bytes = sizeof(process->request);
    if (file_read(AT_FDCWD, "/proc/self/fd/0", 0, head_bytes + RUNTIME_POD_BYTES_MAX, &input,
                  error) < 0)
        return -1;
    if (pread(STDIN_FILENO, &process->request, head_bytes, 0) != (ssize_t)head_bytes ||
        process->request.parent_pid != getppid())
        return error_set(error, ERROR_INVALID, "the request is not from a running agent");
    buf_consume(&input, head_bytes);
    TEXT_FORMAT(process->empty_dir, "%s/empty", process->request.pod_dir);
    return pod_spec_decode(&input, &process->arena, &process->pod, error);
}

static int fill_volumes(struct volume_process *process, struct error *error)
{
    if (enter_pod_cgroup(process, error) < 0)
        return -1;
    for (size_t i = 0; i < process->pod.volumes_count; i++) {
        const struct runtime_volume *volume = &process->pod.volumes[i];
        if (volume_needs_work(&process->pod, volume) && fill_volume(process, volume, error) < 0)
            return error_prefix(error, "volume %s", volume->name);
    }
    return 0;
}

static int volume_process_main(void)
{
    struct volume_process process = {.kept = BUF_INIT};
    struct volume_result result = {.error = ERROR_INIT};
    (void)prctl(PR_SET_NAME, "shoal-volumes");
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    arena_init(&process.arena, SIZE_MAX); /* The size of the pod limits it. */
    if (read_volume_request(&process, &result.error) < 0)
        return EINVAL;
    (void)fill_volumes(&process, &result.error);
    TEXT_FORMAT(result.kept, "%.140s", buf_text(&process.kept));
    return fd_write_all_at(STDIN_FILENO, &result, sizeof(result), 0) < 0 ? errno : 0;
}

/* Like a worker, this runs in every program that links the runtime, whatever its main() is. */
__attribute__((constructor)) static void run_volume_process_if_wanted(int argc, char **argv)
{
    if (argc == 2 && string_equal(argv[1], VOLUME_PROCESS_ROLE))
        _exit(volume_process_main());
}
