/* Saves the output files of a pipeline step as an image (step_files.h). */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "image/archive.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/prune.h"
#include "src/agent/jobs.h"
#include "src/agent/podspec/pod_status.h"
#include "src/agent/podspec/pod_table.h"
#include "src/features/pipelines/agent/step_files.h"
#include "src/features/pipelines/model/pipeline.h"

/* Images younger than this are not pruned, because their LoadedImage object may not exist yet. */
#define NEW_S 120
/* Maximum size of the files "for", "digest" and "problem". */
#define TEXT_BYTES_MAX ERROR_MESSAGE_BYTES_MAX

struct save_job {
    struct agent *agent;
    uint8_t pod_uid[16];
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    char digest[IMAGE_DIGEST_BYTES_MAX]; /* Digest of the layer. */
    struct image_strings references;
    int fd; /* The pod's directory in files/. */
    struct error error;
};

static int open_directory(const struct agent *agent, const uint8_t pod_uid[static 16])
{
    char id[RUNTIME_POD_ID_CHARS + 1], path[PATH_MAX];
    pod_id_format(pod_uid, id);
    TEXT_FORMAT(path, "%s/" STEP_FILES_DIRECTORY "/%s", agent->options->data_dir, id);
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* ---- State files */

static bool read_text(int dir_fd, const char *name, char ret_text[static TEXT_BYTES_MAX])
{
    return file_read_string(dir_fd, name, ret_text, TEXT_BYTES_MAX) > 0;
}

/* Writes the file atomically. If a host crash loses the file, it is recreated later. */
static void write_text(int dir_fd, const char *name, const char *text)
{
    int fd = openat(dir_fd, "new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ssize_t size_bytes = (ssize_t)strlen(text);
    bool written = fd >= 0 && write(fd, text, (size_t)size_bytes) == size_bytes;
    fd_close(fd);
    if (written)
        (void)renameat(dir_fd, "new", dir_fd, name);
}

/* ---- Creating the image, in a job */

int step_files_prepare(int dir_fd, const char *name, struct error *error)
{
    struct dirtree_size size = {.bytes = 0};
    dirtree_measure(dir_fd, name, UINT32_MAX, &size);
    /* Holes in sparse files take no space, but they are read and packed like data. */
    uint64_t size_bytes = size.bytes > size.apparent_bytes ? size.bytes : size.apparent_bytes;
    if (size.is_incomplete)
        return error_set(error, ERROR_LIMIT, "the step's output directories are nested too deeply");
    if (size_bytes > MODEL_FILES_BYTES_MAX)
        return error_set(error, ERROR_LIMIT,
                         "the step's output files total %llu MiB; the limit is %llu MiB",
                         (unsigned long long)(size_bytes >> 20),
                         (unsigned long long)(MODEL_FILES_BYTES_MAX >> 20));
    /* Reset the times, so that identical files always have the same digest. */
    return dirtree_reset_times(dir_fd, name) < 0
               ? error_set_errno(error, errno,
                                 "cannot reset the timestamps of the step's output files")
               : 0;
}

/* Adds a single-layer image for any architecture. */
static int add_image(struct save_job *save_job, struct image_archive *archive,
                     const char *directory, struct error *error)
{
    struct image_created_layer layer;
    char name[MODEL_FILES_IMAGE_BYTES_MAX], id[IMAGE_DIGEST_BYTES_MAX];
    if (image_archive_add_layer(archive, directory, &layer, error) < 0)
        return -1;
    TEXT_COPY(save_job->digest, layer.digest);
    model_files_image(save_job->namespace_name, layer.digest, name);
    json_auto_t *config = json_pack("{s:s, s:{}, s:{s:s, s:[s]}}", "os", "linux", "config",
                                    "rootfs", "type", "layers", "diff_ids", layer.diff_id);
    json_auto_t *layers = json_pack("[{s:s, s:s, s:I}]", "mediaType", IMAGE_CREATED_LAYER_TYPE,
                                    "digest", layer.digest, "size", (json_int_t)layer.size_bytes);
    const char *const names[] = {name};
    return image_archive_add_image(archive, config, layers, names, 1, id, error);
}

static int create_image(struct save_job *save_job, struct error *error)
{
    struct image_archive archive;
    struct image_load_result loaded = {.references = {.items = NULL}};
    const struct image_load_options options = {.cancelled = jobs_closing(save_job->agent->jobs)};
    char directory[64];
    TEXT_FORMAT(directory, "/proc/self/fd/%d/data", save_job->fd);

    int result = image_archive_open(&archive, save_job->fd, error);
    if (result == 0)
        result = add_image(save_job, &archive, directory, error);
    if (result == 0)
        result = image_archive_finish(&archive, error);
    if (result == 0)
        result =
            image_store_load_fd(save_job->agent->image_store, archive.fd, &options, &loaded, error);
    image_archive_close(&archive);
    if (result < 0)
        return -1;
    save_job->references = loaded.references;
    image_strings_fini(&loaded.warnings);
    return 0;
}

static void run_save(void *context)
{
    struct save_job *save_job = context;
    if (step_files_prepare(save_job->fd, "data", &save_job->error) < 0 ||
        create_image(save_job, &save_job->error) < 0)
        write_text(save_job->fd, "problem", save_job->error.message);
    else
        write_text(save_job->fd, "digest", save_job->digest);
    (void)dirtree_remove(save_job->fd, "data");
}

static void on_announced(void *user, const struct error *error)
{
}

static void on_saved(void *context)
{
    struct save_job *save_job = context;
    struct agent *agent = save_job->agent;
    struct agent_pod *pod = agent_pod_find(agent, save_job->pod_uid);
    if (save_job->references.count > 0 && pod != NULL && !agent->closing)
        loaded_announce(agent, &save_job->references, on_announced, NULL);
    else
        image_strings_fini(&save_job->references);
    if (pod != NULL && !agent->closing) {
        pod->is_saving_files = false;
        pod->has_saved_files = true;
        agent_due(agent, WORK_SAVED_FILES);
    }
    close(save_job->fd);
    mem_free(save_job);
}

/* Starts saving the files. Takes ownership of `fd`, the pod's directory. */
static void start_save(struct agent *agent, struct agent_pod *pod, int fd)
{
    char text[TEXT_BYTES_MAX];
    struct save_job *save_job = MEM_NEW(struct save_job);
    *save_job = (struct save_job){.agent = agent, .fd = fd};
    memcpy(save_job->pod_uid, pod->uid, sizeof(pod->uid));
    (void)read_text(fd, "for", text);
    TEXT_FORMAT(save_job->namespace_name, "%.*s", MODEL_NAMESPACE_CHARS_MAX, text);
    pod->is_saving_files = jobs_start(agent->jobs, run_save, on_saved, save_job);
    if (pod->is_saving_files)
        return;
    close(fd);
    mem_free(save_job);
}

/* ---- Reporting to the core */

void step_files_adjust_status(struct agent *agent, struct agent_pod *pod, struct pod_status *report,
                              struct core_pod *status)
{
    char text[TEXT_BYTES_MAX], line[TEXT_BYTES_MAX];
    int fd = status->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED
                 ? open_directory(agent, status->pod_uid)
                 : -1;
    if (status->state == WIRE_ASSIGNMENT_STATE_FAILED)
        step_files_forget(agent, status->pod_uid);
    if (fd < 0)
        return;
    if (read_text(fd, "digest", text)) {
        TEXT_FORMAT(line, MODEL_FILES_OUTPUT "=%.*s\n", IMAGE_DIGEST_BYTES_MAX, text);
        pod_status_prepend_message(report, status, line);
    } else if (read_text(fd, "problem", report->problem)) {
        status->state = WIRE_ASSIGNMENT_STATE_FAILED;
        status->reason = "OutputsNotSaved";
        status->message = report->problem;
    } else {
        status->state = WIRE_ASSIGNMENT_STATE_RUNNING;
        if (!pod->is_saving_files && faccessat(fd, "data", F_OK, 0) == 0) {
            start_save(agent, pod, fd);
            return;
        }
    }
    close(fd);
}

void step_files_save(void *user, const char *pod_id, const char *directory)
{
    const struct agent *agent = user;
    char from[PATH_MAX], to[PATH_MAX];
    TEXT_FORMAT(from, "%s/" STEP_FILES_VOLUME, directory);
    TEXT_FORMAT(to, "%s/" STEP_FILES_DIRECTORY "/%s/data", agent->options->data_dir, pod_id);
    (void)rename(from, to); /* Fails if the pod has no output files. */
}

/* ---- Cleaning up */

struct removal {
    int fd; /* The files/ directory. */
    char id[RUNTIME_POD_ID_CHARS + 1];
};

static void run_remove(void *context)
{
    const struct removal *removal = context;
    (void)dirtree_remove(removal->fd, removal->id);
}

static void on_removed(void *context)
{
    struct removal *removal = context;
    close(removal->fd);
    mem_free(removal);
}

void step_files_forget(struct agent *agent, const uint8_t pod_uid[static 16])
{
    char path[PATH_MAX];
    struct stat status;
    struct removal *removal = MEM_NEW(struct removal);
    pod_id_format(pod_uid, removal->id);
    TEXT_FORMAT(path, "%s/" STEP_FILES_DIRECTORY, agent->options->data_dir);
    removal->fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (removal->fd >= 0 && fstatat(removal->fd, removal->id, &status, 0) == 0 &&
        jobs_start(agent->jobs, run_remove, on_removed, removal))
        return;
    fd_close(removal->fd);
    mem_free(removal);
}

void step_files_remove_orphans(struct agent *agent)
{
    char path[PATH_MAX];
    TEXT_FORMAT(path, "%s/" STEP_FILES_DIRECTORY, agent->options->data_dir);
    DIR *directory = opendir(path);
    const struct dirent *entry = NULL;
    while (directory != NULL && (entry = readdir(directory)) != NULL) {
        uint8_t uid[16];
        if (strlen(entry->d_name) != RUNTIME_POD_ID_CHARS)
            continue;
        pod_id_parse(entry->d_name, uid);
        if (agent_pod_find(agent, uid) == NULL &&
            !runtime_is_retired(agent->runtime, entry->d_name))
            step_files_forget(agent, uid);
    }
    if (directory != NULL)
        closedir(directory);
}

static void on_pruned(void *user, const char *names, uint64_t freed_bytes,
                      const struct error *error)
{
}

void step_files_prune(struct agent *agent)
{
    struct image_list images;
    image_store_list(agent->image_store, &images);
    for (size_t i = 0; i < images.count; i++) {
        const struct image_summary *image = &images.items[i];
        const char *name = image->references.count > 0 ? image->references.items[0] : "";
        struct image_reference reference;
        struct loaded_image loaded;
        struct error ignored = ERROR_INIT;
        if (string_has_prefix(name, MODEL_FILES_IMAGE) && image->pins_count == 0 &&
            image->loaded_wall_s + NEW_S < agent_now().wall_ms / 1000 &&
            image_reference_parse(name, &reference, &ignored) == 0 &&
            !loaded_find(agent, &reference, &loaded))
            prune_or_remove(agent, name, on_pruned, NULL);
    }
    image_list_fini(&images);
}
