/* Seeds a pod's volumes, copies files into them, and applies its fsGroup. These visit an unbounded
 * number of files, so they have their own thread. On the main worker they would delay the starts
 * and exec probes of all other pods. The single thread also keeps two pods from seeding one volume
 * at once. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/status/kept_files.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/node/runtime/common/arena.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/storage/file_copy.h"
#include "src/node/runtime/storage/host_paths.h"
#include "src/node/runtime/storage/seed.h"

/* Has its own copy of everything, because the pod may be freed before the job completes. */
struct volume_job {
    struct worker_job job;
    struct managed_pod *pod; /* NULL once canceled. */
    uint32_t epoch;
    atomic_bool is_canceled;
    struct arena arena;
    struct seed *seeds;
    size_t seeds_count, seeds_capacity;
    struct file_copy *copies;
    size_t copies_count, copies_capacity;
    struct buf kept;
    gid_t group;
    const char *group_paths[RUNTIME_VOLUMES_MAX];
    size_t group_paths_count;
    struct error error;
};

static const char *copy_pod_path(struct volume_job *job, const char *rest)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    managed_pod_path(job->pod, path, rest);
    return arena_text(&job->arena, path);
}

static const char *copy_volume_path(struct volume_job *job, const struct runtime_volume *volume)
{
    char rest[RUNTIME_NAME_CHARS_MAX + 16];
    TEXT_FORMAT(rest, "volumes/%s", volume->name);
    return volume->persistent ? arena_text(&job->arena, volume->host_path)
                              : copy_pod_path(job, rest);
}

static struct runtime_volume copy_layers(struct volume_job *job, const char *const *from,
                                         size_t count)
{
    const char **layers = ARENA_NEW_ARRAY(&job->arena, const char *, count);
    for (size_t i = 0; i < count; i++)
        layers[i] = arena_text(&job->arena, from[i]);
    return (struct runtime_volume){.layers = layers, .layers_count = count};
}

static struct runtime_volume copy_image_volume(struct volume_job *job, const char *name)
{
    for (size_t i = 0; name != NULL && i < job->pod->spec.volumes_count; i++) {
        const struct runtime_volume *volume = &job->pod->spec.volumes[i];
        if (volume->kind == RUNTIME_VOLUME_IMAGE && string_equal(volume->name, name))
            return copy_layers(job, volume->layers, volume->layers_count);
    }
    return (struct runtime_volume){.layers_count = 0};
}

static struct seed describe_seed(struct volume_job *job, const struct runtime_container *container,
                                 const char *volume_dir, const char *image_path)
{
    return (struct seed){.volume_dir = volume_dir,
                         .image_path = arena_text(&job->arena, image_path),
                         .image = copy_layers(job, container->layers, container->layers_count),
                         .empty_dir = copy_pod_path(job, "empty"),
                         .is_canceled = &job->is_canceled};
}

/* Adds a seed for the container's first mount of the whole volume, if it has one. */
static void add_seed(struct volume_job *job, const struct runtime_container *container,
                     const char *volume, const char *path)
{
    const struct runtime_mount *mount = container->mounts, *end = mount + container->mounts_count;
    while (mount < end && (mount->sub_path != NULL || !string_equal(mount->volume, volume)))
        mount++;
    if (mount == end)
        return;
    MEM_GROW(job->seeds, job->seeds_count, job->seeds_capacity);
    job->seeds[job->seeds_count++] = describe_seed(job, container, path, mount->target);
}

static const char *copy_optional(struct volume_job *job, const char *text)
{
    return arena_text(&job->arena, text != NULL ? text : "");
}

static void add_copies(struct volume_job *job, const struct runtime_container *container,
                       const char *volume, const char *path)
{
    for (size_t i = 0; i < container->mounts_count; i++) {
        const struct runtime_mount *mount = &container->mounts[i];
        if (!mount->gets_files || !string_equal(mount->volume, volume))
            continue;
        MEM_GROW(job->copies, job->copies_count, job->copies_capacity);
        job->copies[job->copies_count++] =
            (struct file_copy){.files_dir = copy_optional(job, mount->files_dir),
                               .image = copy_image_volume(job, mount->files_dir),
                               .sub_path = copy_optional(job, mount->sub_path),
                               .seed = describe_seed(job, container, path, "/etc"),
                               .container = {.name = copy_optional(job, container->name),
                                             .user = copy_optional(job, container->user),
                                             .run_as_uid = container->run_as_uid,
                                             .run_as_gid = container->run_as_gid},
                               .is_writer = !mount->read_only,
                               .kept = &job->kept};
    }
}

static void add_volume(struct volume_job *job, const struct runtime_volume *volume)
{
    const struct runtime_pod *spec = &job->pod->spec;
    if (!volume->persistent && !volume->is_seeded)
        return;
    const char *path = copy_volume_path(job, volume);
    bool needs_seed = volume->is_seeded && seed_is_needed(path);
    for (size_t i = 0; i < spec->containers_count && needs_seed; i++)
        add_seed(job, &spec->containers[i], volume->name, path);
    for (size_t i = 0; i < spec->containers_count; i++)
        add_copies(job, &spec->containers[i], volume->name, path);
    if (spec->has_fs_group && !host_path_is_foreign(job->pod, volume) &&
        (needs_seed || !host_path_has_group(path, spec->fs_group)))
        job->group_paths[job->group_paths_count++] = path;
}

/* A canceled job takes no further step, because its volumes may serve another pod by now. */
static bool should_continue(const struct volume_job *job)
{
    return job->error.code == ERROR_NONE && !atomic_load(&job->is_canceled);
}

static void run(struct worker_job *worker_job)
{
    struct volume_job *job = WORKER_JOB_OWNER(worker_job, struct volume_job);
    for (size_t i = 0; i < job->seeds_count && should_continue(job); i++)
        (void)seed_volume(&job->seeds[i], &job->error);
    for (size_t i = 0; i < job->copies_count && should_continue(job); i++)
        (void)file_copy_run(&job->copies[i], &job->error);
    for (size_t i = 0; i < job->group_paths_count && should_continue(job); i++)
        (void)host_path_apply_group(job->group_paths[i], job->group, &job->error);
}

static void done(struct worker_job *worker_job, bool closing)
{
    struct volume_job *job = WORKER_JOB_OWNER(worker_job, struct volume_job);
    if (job->pod != NULL)
        job->pod->volume_job = NULL;
    if (job->pod != NULL && job->kept.size_bytes > 0) {
        TEXT_FORMAT(job->pod->warning,
                    KEPT_FILES_PREFIX " (new versions are in " FILE_COPY_STATE_NAME
                                      "/skipped): %.140s",
                    buf_text(&job->kept));
        utf8_repair(job->pod->warning);
    }
    if (job->pod != NULL && !closing)
        managed_pod_prepared(job->pod, job->epoch,
                             job->error.code != ERROR_NONE ? &job->error : NULL);
    volume_job_free(job);
}

struct volume_job *volume_job_new(struct managed_pod *pod)
{
    struct volume_job *job = MEM_NEW(struct volume_job);
    job->job = (struct worker_job){.run = run, .done = done};
    job->pod = pod;
    job->group = pod->spec.fs_group;
    arena_init(&job->arena, SIZE_MAX); /* The size of the pod limits it. */
    for (size_t i = 0; i < pod->spec.volumes_count; i++)
        add_volume(job, &pod->spec.volumes[i]);
    if (job->seeds_count > 0 || job->copies_count > 0 || job->group_paths_count > 0)
        return job;
    volume_job_free(job);
    return NULL;
}

void volume_job_free(struct volume_job *job)
{
    if (job == NULL)
        return;
    arena_fini(&job->arena);
    buf_fini(&job->kept);
    mem_free(job->seeds);
    mem_free(job->copies);
    mem_free(job);
}

void volume_job_post(struct volume_job *job)
{
    job->epoch = job->pod->epoch;
    job->pod->volume_job = job;
    worker_post(&job->pod->runtime->volume_worker, &job->job);
}

void volume_job_cancel(struct managed_pod *pod)
{
    if (pod->volume_job == NULL)
        return;
    atomic_store(&pod->volume_job->is_canceled, true);
    pod->volume_job->pod = NULL;
    pod->volume_job = NULL;
}
