/* Worker jobs that prepare a pod or container. They store its state first, then create directories,
 * files, cgroups and the network. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/common/netns.h"
#include "src/node/runtime/launch/confinement.h"
#include "src/node/runtime/launch/host_devices.h"
#include "src/node/runtime/launch/launch_build.h"
#include "src/node/runtime/lifecycle/shared_network.h"
#include "src/node/runtime/logs/log_history.h"
#include "src/node/runtime/logs/log_layout.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/runtime_internal.h"
#include "src/node/runtime/storage/bundle.h"
#include "src/node/runtime/storage/volumes.h"

struct prepare_pod_job {
    struct worker_job job;
    struct managed_pod *pod;
    uint32_t epoch;
    bool is_new;
    struct runtime_resources resources, volume_limits;
    struct buf contents; /* The spec of a new pod, or else the record. */
    struct error error;
    bool failed;
};

static int create_directory(const struct managed_pod *pod, const char *rest, mode_t mode,
                            struct error *error)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    managed_pod_path(pod, path, rest);
    if ((mkdir(path, mode) < 0 && errno != EEXIST) || chmod(path, mode) < 0)
        return error_set_errno(error, errno, "%s", path);
    return 0;
}

static int create_directories(const struct managed_pod *pod, struct error *error)
{
    static const struct {
        const char *name;
        mode_t mode;
    } places[] = {{"etc", 0755}, {"volumes", 0755}, {"shm", 0755}, {"empty", 0555}, {"c", 0700}};
    for (size_t i = 0; i < ARRAY_LENGTH(places); i++)
        if (create_directory(pod, places[i].name, places[i].mode, error) < 0)
            return -1;
    return 0;
}

static int write_record(struct managed_pod *pod, const struct buf *record, struct error *error)
{
    return pod_store_save_record(pod->runtime->data_dir, pod->spec.id, record, &pod->record_tail,
                                 error);
}

/* A new pod gets its record when its first container starts (ADR 0125). */
static int write_intent(const struct prepare_pod_job *job, struct error *error)
{
    const char *data_dir = job->pod->runtime->data_dir;
    const char *id = job->pod->spec.id;
    return job->is_new ? pod_store_create(data_dir, id, &job->contents, error)
                       : write_record(job->pod, &job->contents, error);
}

/* Writes the pod's /etc files, unless run_attach() will do so once it knows the address. */
static int write_etc_if_unattached(const struct managed_pod *pod, struct error *error)
{
    const struct address none = {.port = 0};
    if (pod->spec.host_network)
        return volumes_write_etc(pod, &pod->runtime->host_address, error);
    return pod->runtime->network.attach == NULL ? volumes_write_etc(pod, &none, error) : 0;
}

static void write_prepare_pod(struct worker_job *worker_job)
{
    struct prepare_pod_job *job = WORKER_JOB_OWNER(worker_job, struct prepare_pod_job);
    job->failed = create_directory(job->pod, NULL, 0700, &job->error) < 0 ||
                  write_intent(job, &job->error) < 0;
}

static void run_prepare_pod(struct worker_job *worker_job)
{
    struct prepare_pod_job *job = WORKER_JOB_OWNER(worker_job, struct prepare_pod_job);
    struct managed_pod *pod = job->pod;
    job->failed =
        job->failed || create_directories(pod, &job->error) < 0 ||
        log_layout_create(pod, &job->error) < 0 || volumes_create(pod, &job->error) < 0 ||
        write_etc_if_unattached(pod, &job->error) < 0 ||
        groups_create_pod(&pod->runtime->groups, pod->spec.id, &job->resources, &job->error) < 0 ||
        volume_job_create_cgroup(pod, &job->volume_limits, &job->error) < 0;
}

static void done_prepare_pod(struct worker_job *worker_job, bool closing)
{
    struct prepare_pod_job *job = WORKER_JOB_OWNER(worker_job, struct prepare_pod_job);
    if (!closing)
        managed_pod_prepared(job->pod, job->epoch, job->failed ? &job->error : NULL);
    buf_fini(&job->contents);
    mem_free(job);
}

static void encode_spec(struct managed_pod *pod, struct buf *out)
{
    const struct runtime_cipher *cipher = &pod->runtime->cipher;
    struct runtime_pod spec = pod->spec;
    buf_auto_t plain = {.limit_bytes = RUNTIME_POD_BYTES_MAX};
    spec.tag = pod->tag.data;
    spec.tag_bytes = pod->tag.size_bytes;
    buf_init(out, RUNTIME_POD_BYTES_MAX);
    runtime_pod_encode(&spec, cipher->seal != NULL ? &plain : out);
    if (plain.overflowed)
        out->overflowed = true; /* pod_store_write() reports the error. */
    else if (cipher->seal != NULL)
        cipher->seal(cipher->user, spec.id, bytes_of_buf(&plain), out);
}

void job_prepare_pod(struct managed_pod *pod)
{
    struct prepare_pod_job *job = MEM_NEW(struct prepare_pod_job);
    job->job = (struct worker_job){
        .write = write_prepare_pod, .run = run_prepare_pod, .done = done_prepare_pod};
    job->pod = pod;
    job->epoch = pod->epoch;
    job->is_new = !pod->stored;
    job->resources = pod->spec.resources;
    job->volume_limits = volume_job_limits(&pod->spec);
    if (job->is_new)
        encode_spec(pod, &job->contents);
    else
        pod_record_encode(&pod->record, &job->contents);
    worker_post(&pod->runtime->worker, &job->job);
}

struct attach_job {
    struct worker_job job;
    struct managed_pod *pod;
    uint32_t epoch;
    pid_t pause_pid;
    struct address address; /* The preferred IP on input, the assigned IP on output. */
    struct network_sandbox own, provider; /* Only if the pod joins a network. */
    struct error error;
    bool failed;
};

static void run_attach(struct worker_job *worker_job)
{
    struct attach_job *job = WORKER_JOB_OWNER(worker_job, struct attach_job);
    const struct runtime_network *network = &job->pod->runtime->network;
    struct address wanted = job->address;
    int fd = netns_open(job->pause_pid, job->pod->spec.id, &job->error);
    job->failed = fd < 0 || network->attach(network->user, fd, &job->pod->spec, &wanted,
                                            &job->address, &job->error) < 0;
    /* If another pod has taken the previous IP, use any free one. */
    if (job->failed && fd >= 0 && job->error.code == ERROR_EXISTS && address_is_set(&wanted)) {
        wanted = (struct address){.port = 0};
        job->failed = network->attach(network->user, fd, &job->pod->spec, &wanted, &job->address,
                                      &job->error) < 0;
    }
    fd_close(fd);
    if (job->failed) {
        error_prefix(&job->error, "pod network");
        return;
    }
    job->pod->worker_address = job->address;
    job->failed = volumes_write_etc(job->pod, &job->address, &job->error) < 0;
}

static void run_join(struct worker_job *worker_job)
{
    struct attach_job *job = WORKER_JOB_OWNER(worker_job, struct attach_job);
    job->failed = job->failed || shared_network_prepare(&job->own, &job->provider, &job->error) < 0;
    if (job->failed)
        return;
    job->pod->worker_address = job->address;
    job->failed = volumes_write_etc(job->pod, &job->address, &job->error) < 0 ||
                  shared_network_link_files(&job->own, &job->provider, &job->error) < 0;
}

static void describe_sandbox(const struct managed_pod *pod, struct network_sandbox *ret_sandbox)
{
    TEXT_COPY(ret_sandbox->pod_id, pod->spec.id);
    ret_sandbox->pause_pid = pod->pause_pid;
    managed_pod_path(pod, ret_sandbox->etc_dir, "etc");
}

/* Makes the job use the provider's interface and address. */
static void prepare_join(struct attach_job *job)
{
    const struct managed_pod *provider = shared_network_find(job->pod, &job->error);
    job->job.run = run_join;
    job->failed = provider == NULL;
    if (provider == NULL)
        return;
    job->address = provider->record.ip;
    describe_sandbox(job->pod, &job->own);
    describe_sandbox(provider, &job->provider);
}

static void done_attach(struct worker_job *worker_job, bool closing)
{
    struct attach_job *job = WORKER_JOB_OWNER(worker_job, struct attach_job);
    if (!closing)
        managed_pod_attached(job->pod, job->epoch, &job->address, job->failed ? &job->error : NULL);
    mem_free(job);
}

void job_attach(struct managed_pod *pod)
{
    struct attach_job *job = MEM_NEW(struct attach_job);
    *job = (struct attach_job){.job = {.run = run_attach, .done = done_attach},
                               .pod = pod,
                               .epoch = pod->epoch,
                               .pause_pid = pod->pause_pid,
                               .address = pod->record.ip};
    if (pod->spec.joined_network != NULL)
        prepare_join(job);
    worker_post(&pod->runtime->worker, &job->job);
}

struct prepare_container_job {
    struct worker_job job;
    struct managed_container *container;
    struct runtime_container spec; /* A shallow copy. */
    uint32_t epoch;
    uint32_t attempt;
    struct buf record;
    struct buf launch;
    struct log_archive *logs; /* Describes the pod's logs. */
    struct log_archives archives;
    struct error error;
    bool failed;
};

/* Creates an empty writable layer. Its root copies the image root's owner and mode, because
 * overlayfs shows those of the upper directory. */
static int create_layer(const struct managed_pod *pod, const struct runtime_container *container,
                        struct error *error)
{
    char text[RUNTIME_NAME_CHARS_MAX + 16];
    char path[RUNTIME_PATH_BYTES_MAX];
    struct stat status;
    volumes_discard_layer(pod, container->name);
    if (stat(container->layers[0], &status) < 0)
        return error_set_errno(error, errno, "layer %s", container->layers[0]);
    static const char *const places[] = {"", "/upper", "/work", "/root"};
    for (size_t i = 0; i < ARRAY_LENGTH(places); i++) {
        TEXT_FORMAT(text, "c/%s%s", container->name, places[i]);
        if (create_directory(pod, text, 0700, error) < 0)
            return -1;
    }
    TEXT_FORMAT(text, "c/%s/upper", container->name);
    managed_pod_path(pod, path, text);
    if (chown(path, pod->spec.users_base + status.st_uid, pod->spec.users_base + status.st_gid) <
            0 ||
        chmod(path, status.st_mode & 07777) < 0)
        return error_set_errno(error, errno, "%s", path);
    return 0;
}

/* Creates the log directory, and archives all logs older than the previous attempt. */
static int prepare_logs(struct prepare_container_job *job, struct error *error)
{
    const struct managed_pod *pod = job->container->pod;
    const struct runtime_container *container = &job->spec;
    char text[RUNTIME_NAME_CHARS_MAX + 16];
    TEXT_FORMAT(text, "logs/%s", container->name);
    if (log_layout_create(pod, error) < 0 || create_directory(pod, text, 0750, error) < 0)
        return -1;
    if (job->attempt > 1)
        log_archive_attempts(pod, &job->logs->source, container, job->attempt - 1, &job->archives);
    log_layout_link(pod, container->name, job->attempt);
    return 0;
}

/* Creates the termination message file. Like the pod's /etc files, it counts toward disk usage. */
static int create_message_file(const struct managed_pod *pod, const char *name, struct error *error)
{
    char text[RUNTIME_NAME_CHARS_MAX + 16];
    char path[RUNTIME_PATH_BYTES_MAX];
    TEXT_FORMAT(text, RUNTIME_MESSAGE_FILE, name);
    managed_pod_path(pod, path, text);
    /* Recreate the file, since an earlier attempt may have left a file lease or attributes on
     * it. */
    (void)unlink(path);
    if (fs_write_text(path, "", 0666) < 0 || chmod(path, 0666) < 0)
        return error_set_errno(error, errno, "%s", path);
    return 0;
}

static int build_launch(struct prepare_container_job *job,
                        const struct runtime_container *container, struct arena *arena,
                        struct error *error)
{
    const struct managed_pod *pod = job->container->pod;
    struct filter filter;
    struct launch_container launch;
    if (filter_choose(pod, container, FILTER_START, &filter, error) < 0) {
        filter_fini(&filter);
        return -1;
    }
    launch_build_container(pod, container, job->attempt, &filter, arena, &launch);
    const int result = bundle_create(pod, arena, &launch, error);
    launch_container_encode(&launch, &job->launch);
    filter_fini(&filter);
    return result < 0 ? -1 : launch_check_size(&job->launch, error);
}

static void write_prepare_container(struct worker_job *worker_job)
{
    struct prepare_container_job *job = WORKER_JOB_OWNER(worker_job, struct prepare_container_job);
    job->failed = write_record(job->container->pod, &job->record, &job->error) < 0;
}

static void run_prepare_container(struct worker_job *worker_job)
{
    struct prepare_container_job *job = WORKER_JOB_OWNER(worker_job, struct prepare_container_job);
    const struct managed_pod *pod = job->container->pod;
    struct runtime_container resolved = job->spec;
    const struct runtime_container *container = &resolved;
    char leaf[RUNTIME_NAME_CHARS_MAX + 16];
    struct arena arena;
    arena_init(&arena, 0);
    groups_leaf_name(leaf, sizeof(leaf), container->name, job->attempt);
    job->failed =
        job->failed || confinement_prepare(container, &job->error) < 0 ||
        host_devices_resolve(&resolved, &arena, &job->error) < 0 ||
        create_layer(pod, container, &job->error) < 0 || prepare_logs(job, &job->error) < 0 ||
        create_message_file(pod, container->name, &job->error) < 0 ||
        groups_create_container(&pod->runtime->groups, pod->spec.id, leaf, container, &job->error) <
            0 ||
        groups_limit_huge_pages(&pod->runtime->groups, &pod->spec, leaf, container, &job->error) <
            0 ||
        build_launch(job, container, &arena, &job->error) < 0;
    arena_fini(&arena);
    if (job->failed)
        (void)groups_destroy(&pod->runtime->groups, pod->spec.id, leaf);
}

static void done_prepare_container(struct worker_job *worker_job, bool closing)
{
    struct prepare_container_job *job = WORKER_JOB_OWNER(worker_job, struct prepare_container_job);
    if (closing) {
        buf_fini(&job->launch);
    } else {
        log_history_add(job->container->pod->runtime, &job->archives);
        container_prepared(job->container, job->epoch, &job->launch,
                           job->failed ? &job->error : NULL);
    }
    log_archives_free(&job->archives);
    mem_free(job->logs);
    buf_fini(&job->record);
    mem_free(job);
}

void job_prepare_container(struct managed_container *container)
{
    struct prepare_container_job *job = MEM_NEW(struct prepare_container_job);
    job->job = (struct worker_job){.write = write_prepare_container,
                                   .run = run_prepare_container,
                                   .done = done_prepare_container};
    job->container = container;
    job->spec = *container_spec(container);
    job->epoch = container->epoch;
    job->attempt = container_record(container)->attempt;
    job->logs = log_archive_describe(container->pod);
    TAILQ_INIT(&job->archives);
    buf_init(&job->launch, LAUNCH_BYTES_MAX);
    pod_record_encode(&container->pod->record, &job->record);
    worker_post(&container->pod->runtime->worker, &job->job);
}

struct save_job {
    struct worker_job job;
    struct managed_pod *pod;
    struct managed_container *ended; /* May be NULL. */
    uint32_t attempt;
    struct buf contents;
    struct error error;
    bool failed;
};

static void save_record(struct worker_job *worker_job)
{
    struct save_job *job = WORKER_JOB_OWNER(worker_job, struct save_job);
    job->failed = write_record(job->pod, &job->contents, &job->error) < 0;
}

static void save_pod(struct worker_job *worker_job)
{
    struct save_job *job = WORKER_JOB_OWNER(worker_job, struct save_job);
    job->failed = pod_store_write(job->pod->runtime->data_dir, job->pod->spec.id, "pod",
                                  &job->contents, &job->error) < 0;
}

static void done_save(struct worker_job *worker_job, bool closing)
{
    struct save_job *job = WORKER_JOB_OWNER(worker_job, struct save_job);
    if (!closing && job->failed)
        runtime_problem(job->pod->runtime, job->pod->spec.id, &job->error);
    else if (!closing && job->ended != NULL)
        call_forget(job->ended, job->attempt);
    buf_fini(&job->contents);
    mem_free(job);
}

static struct save_job *save_job_new(struct managed_pod *pod, void (*save)(struct worker_job *job))
{
    struct save_job *job = MEM_NEW(struct save_job);
    *job = (struct save_job){.job = {.write = save, .done = done_save}, .pod = pod};
    return job;
}

void job_save_record(struct managed_pod *pod, struct managed_container *ended)
{
    struct save_job *job = save_job_new(pod, save_record);
    job->ended = ended;
    job->attempt = ended ? container_record(ended)->attempt : 0;
    pod_record_encode(&pod->record, &job->contents);
    worker_post(&pod->runtime->worker, &job->job);
}

void job_save_pod(struct managed_pod *pod)
{
    struct save_job *job = save_job_new(pod, save_pod);
    encode_spec(pod, &job->contents);
    worker_post(&pod->runtime->worker, &job->job);
}
