/* Streams an uploaded archive to the thread that extracts it, and announces the loaded image to the
 * cluster. The client is paused while that thread is behind. */
#include "src/agent/image_load_upload.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/object/upload_part.h"
#include "src/agent/agent_internal.h"
#include "src/agent/hooks.h"
#include "src/agent/images/blob_server.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/prefetch_loop.h"
#include "src/agent/images/prune.h"
#include "src/agent/images/pulls.h"
#include "src/agent/jobs.h"

/* The client is paused while this much of its archive waits to be extracted. */
#define QUEUED_BYTES_MAX ((size_t)1 << 20)

struct upload {
    LIST_ENTRY(upload) entry;
    struct agent *agent;
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX]; /* "" for the whole cluster. */
    struct image_load *load;
    uv_pipe_t pipe; /* Leads to the thread that extracts the archive. */
    uv_shutdown_t shutdown;
    void (*on_writable)(void *user); /* Set while the client is paused. */
    struct image_load_result result;
    struct buf references; /* The names of the loaded images, one per line. */
    struct error error;
    bool failed;
    atomic_bool cancelled;
    /* NULL unless the client has sent the whole archive. */
    void (*done)(void *user, const char *references, const struct error *error);
    void *user;
};

struct piece {
    uv_write_t request;
    uint8_t data[];
};

static void upload_free(struct upload *upload)
{
    LIST_REMOVE(upload, entry);
    buf_fini(&upload->references);
    image_load_result_fini(&upload->result);
    mem_free(upload);
}

static int admit(struct agent *agent, const char *namespace_name, struct error *error)
{
    struct share_usage share = {0};
    const struct upload *upload = NULL;
    LIST_FOREACH (upload, &agent->uploads, entry)
        share_count(&share, string_equal(upload->namespace_name, namespace_name));
    if (!share_allows(SHARED_UPLOADS, share, 1))
        return error_set_cause(
            error, ERROR_LIMIT, CAUSE_UPLOADS_BUSY,
            "namespace %s is already loading %d archives on node %s; try again later",
            namespace_name, (int)share.own, agent->name);
    return 0;
}

static int host_image_begin(void *context, const char *namespace_name, void **ret_load,
                            struct error *error)
{
    struct agent *agent = context;
    if (namespace_name != NULL && admit(agent, namespace_name, error) < 0)
        return -1;
    struct upload *upload = MEM_NEW(struct upload);
    struct image_load_options options = {.cancelled = &upload->cancelled};
    upload->agent = agent;
    LIST_INSERT_HEAD(&agent->uploads, upload, entry);
    if (namespace_name != NULL) {
        TEXT_COPY(upload->namespace_name, namespace_name);
        options.namespace_name = upload->namespace_name;
    }
    int fd = -1;
    if (image_load_begin(agent->image_store, &options, &upload->load, &fd, error) < 0) {
        upload_free(upload);
        return -1;
    }
    ASSERT(uv_pipe_init(agent->loop, &upload->pipe, 0) == 0);
    ASSERT(uv_pipe_open(&upload->pipe, fd) == 0);
    upload->pipe.data = upload;
    *ret_load = upload;
    return 0;
}

static bool is_full(const struct upload *upload)
{
    return uv_stream_get_write_queue_size((const uv_stream_t *)&upload->pipe) >= QUEUED_BYTES_MAX;
}

/* Ignores a failed write: the archive was rejected, and image_load_finish() reports why. */
static void on_written(uv_write_t *request, int status)
{
    struct upload *upload = request->handle->data;
    void (*on_writable)(void *user) = upload->on_writable;
    mem_free(request->data);
    if (on_writable == NULL || is_full(upload))
        return;
    upload->on_writable = NULL;
    on_writable(upload->user);
}

static bool host_image_write(void *context, void *load, struct bytes data,
                             void (*on_writable)(void *user), void *user)
{
    struct upload *upload = load;
    struct piece *piece = mem_realloc(NULL, 1, sizeof(*piece) + data.size_bytes);
    const uv_buf_t buffer = uv_buf_init((char *)piece->data, (unsigned)data.size_bytes);
    memcpy(piece->data, data.data, data.size_bytes);
    piece->request.data = piece;
    if (uv_write(&piece->request, (uv_stream_t *)&upload->pipe, &buffer, 1, on_written) < 0)
        mem_free(piece);
    upload->on_writable = is_full(upload) ? on_writable : NULL;
    upload->user = user;
    return upload->on_writable == NULL;
}

static void finish_in_job(void *context)
{
    struct upload *upload = context;
    if (upload->done == NULL)
        image_load_abort(upload->load);
    else
        upload->failed = image_load_finish(upload->load, &upload->result, &upload->error) < 0;
}

/* Completes a load once the image is stored and announced to the cluster. */
static void load_done(void *user, const struct error *error)
{
    struct upload *upload = user;
    upload->done(upload->user, buf_text(&upload->references), error);
    upload_free(upload);
}

static int announce(struct upload *upload, struct error *error)
{
    struct image_strings *references = &upload->result.references;
    if (upload->namespace_name[0] == '\0') {
        loaded_announce(upload->agent, references, load_done, upload);
        return 0;
    }
    if (references->count == 0)
        return error_set(error, ERROR_INVALID,
                         "an image of a namespace needs a name, and the archive has none");
    if (references->count == 1 &&
        string_has_prefix(references->items[0], MODEL_UPLOAD_PART_IMAGE "@"))
        image_strings_fini(references);
    return namespace_images_announce(upload->agent, upload->namespace_name, references, load_done,
                                     upload, error);
}

static void finish_done(void *context)
{
    struct upload *upload = context;
    struct agent *agent = upload->agent;
    for (size_t i = 0; i < upload->result.references.count; i++) {
        const char *name = upload->result.references.items[i];
        buf_printf(&upload->references, "%.*s\n", (int)strcspn(name, "@"), name);
    }
    if (upload->done == NULL)
        upload_free(upload);
    else if (agent->closing)
        load_done(upload, upload->failed ? &upload->error : NULL);
    else if (upload->failed || announce(upload, &upload->error) < 0)
        load_done(upload, &upload->error);
    else
        agent_due(agent, WORK_WAITING_PODS);
}

/* Unpacking can take minutes. A few loads would fill a queue of the thread pool. */
static void on_pipe_closed(uv_handle_t *pipe)
{
    struct upload *upload = pipe->data;
    struct agent *agent = upload->agent;
    if (!agent->closing && jobs_start(agent->jobs, finish_in_job, finish_done, upload))
        return;
    atomic_store(&upload->cancelled, true);
    image_load_abort(upload->load);
    upload->failed = true;
    error_set(&upload->error, ERROR_UNAVAILABLE,
              "cannot load the image: the agent is stopping, or cannot start a thread");
    finish_done(upload);
}

static void on_flushed(uv_shutdown_t *request, int status)
{
    uv_close((uv_handle_t *)request->handle, on_pipe_closed);
}

static void host_image_finish(void *context, void *load,
                              void (*done)(void *user, const char *references,
                                           const struct error *error),
                              void *user)
{
    struct upload *upload = load;
    upload->on_writable = NULL;
    upload->done = done;
    upload->user = user;
    if (uv_shutdown(&upload->shutdown, (uv_stream_t *)&upload->pipe, on_flushed) < 0)
        uv_close((uv_handle_t *)&upload->pipe, on_pipe_closed);
}

static void host_image_abort(void *context, void *load)
{
    struct upload *upload = load;
    upload->on_writable = NULL;
    atomic_store(&upload->cancelled, true);
    uv_close((uv_handle_t *)&upload->pipe, on_pipe_closed);
}

void image_api_close(struct agent *agent)
{
    struct upload *upload = NULL;
    LIST_FOREACH (upload, &agent->uploads, entry)
        atomic_store(&upload->cancelled, true);
}

static void host_image_each(void *context, void (*each)(void *user, const struct api_image *image),
                            void *user)
{
    struct agent *agent = context;
    struct image_list list = {.items = NULL};
    image_store_list(agent->image_store, &list);
    for (size_t i = 0; i < list.count; i++) {
        buf_auto_t references = BUF_INIT;
        for (size_t j = 0; j < list.items[i].references.count; j++)
            buf_printf(&references, "%s%s", j ? " " : "", list.items[i].references.items[j]);
        const struct api_image image = {
            .id = list.items[i].id,
            .manifest_digest = list.items[i].manifest_digest,
            .references = buf_text(&references),
            .size_bytes = list.items[i].size_bytes,
            .is_prefetched = list.items[i].is_prefetched,
            .containers_count = list.items[i].pins_count,
            .loaded_wall_ms = list.items[i].loaded_wall_s * 1000,
        };
        each(user, &image);
    }
    image_list_fini(&list);
}

static int host_image_pull(void *context, const char *namespace_name, const char *image,
                           void (*on_progress)(void *user, const struct api_pull *state),
                           void *user, void **ret_pull, struct error *error)
{
    char stored[IMAGE_REFERENCE_BYTES_MAX];
    return pull_client_join(context, namespace_name,
                            namespace_images_resolve_any(context, namespace_name, image, stored),
                            on_progress, user, ret_pull, error);
}

const struct api_host_images host_images = {
    .load_begin = host_image_begin,
    .load_write = host_image_write,
    .load_finish = host_image_finish,
    .load_abort = host_image_abort,
    .each = host_image_each,
    .each_in_namespace = namespace_images_each,
    .remove_in_namespace = namespace_images_remove,
    .pull = host_image_pull,
    .pull_leave = pull_client_leave,
    .measure_prefetch = prefetch_measure,
    .remove = prune_or_remove,
    .blob_is_proven = blobs_is_proven,
    .blob_open = blobs_open_one,
    .blob_read = blobs_read_one,
    .blob_close = blobs_close_one,
};

int agent_build(const json_t *setup, const struct error *why_root, struct error *error)
{
    HOOKS_FOREACH (table, features_agent, build)
        return (*table)->build(setup, why_root, error);
    return error_set(error, ERROR_UNSUPPORTED, "this binary cannot build images");
}
