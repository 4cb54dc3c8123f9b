#include "image_api.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/assert.h"
#include "base/memory.h"
#include "blob_server.h"
#include "builds/builds.h"
#include "images_internal.h"
#include "namespace_images.h"
#include "pods/pods.h"
#include "prefetch.h"
#include "prune.h"
#include "pulls.h"

/* Concurrent loads of one namespace on one node. Each may hold an archive of 32 GiB. */
#define NAMESPACE_UPLOADS_MAX 2

struct upload {
    LIST_ENTRY(upload) entry;
    uv_work_t work;
    struct agent *agent;
    char namespace_name[IMAGE_NAMESPACE_BYTES_MAX]; /* "" for the whole cluster. */
    struct image_load *load;
    struct image_load_result result;
    struct buf references; /* The names of the loaded images, one per line. */
    struct error error;
    bool failed;
    void (*done)(void *user, const char *references, const struct error *error);
    void *user;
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
    size_t count = 0;
    const struct upload *upload = NULL;
    LIST_FOREACH (upload, &agent->images->uploads, entry)
        count += strcmp(upload->namespace_name, namespace_name) == 0;
    if (count >= NAMESPACE_UPLOADS_MAX)
        return error_set(error, ERROR_LIMIT,
                         "namespace %s is already loading %d archives on node %s; try again later",
                         namespace_name, NAMESPACE_UPLOADS_MAX, agent->name);
    return namespace_images_check_support(agent, error);
}

static int host_image_begin(void *context, const char *namespace_name, void **ret_load,
                            struct error *error)
{
    struct agent *agent = context;
    struct image_load_options options = {.name = NULL};
    if (namespace_name != NULL && admit(agent, namespace_name, error) < 0)
        return -1;
    struct upload *upload = MEM_NEW(struct upload);
    upload->agent = agent;
    LIST_INSERT_HEAD(&agent->images->uploads, upload, entry);
    if (namespace_name != NULL) {
        (void)snprintf(upload->namespace_name, sizeof(upload->namespace_name), "%s",
                       namespace_name);
        options.namespace_name = upload->namespace_name;
    }
    if (image_load_begin(agent->image_store, &options, &upload->load, error) < 0) {
        upload_free(upload);
        return -1;
    }
    *ret_load = upload;
    return 0;
}

static int host_image_write(void *context, void *load, struct bytes data, struct error *error)
{
    struct upload *upload = load;
    (void)context;
    return image_load_write(upload->load, data.data, data.size_bytes, error);
}

static void finish_in_worker(uv_work_t *work)
{
    struct upload *upload = work->data;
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
    return namespace_images_announce(upload->agent, upload->namespace_name, references, load_done,
                                     upload, error);
}

static void finish_done(uv_work_t *work, int status)
{
    struct upload *upload = work->data;
    struct agent *agent = upload->agent;
    (void)status;
    for (size_t i = 0; i < upload->result.references.count; i++) {
        const char *name = upload->result.references.items[i];
        buf_printf(&upload->references, "%.*s\n", (int)strcspn(name, "@"), name);
    }
    if (agent->closing)
        load_done(upload, upload->failed ? &upload->error : NULL);
    else if (upload->failed || announce(upload, &upload->error) < 0)
        load_done(upload, &upload->error);
    else
        pods_try_waiting(agent);
}

static void host_image_finish(void *context, void *load,
                              void (*done)(void *user, const char *references,
                                           const struct error *error),
                              void *user)
{
    struct agent *agent = context;
    struct upload *upload = load;
    upload->done = done;
    upload->user = user;
    upload->work.data = upload;
    ASSERT(uv_queue_work(agent->loop, &upload->work, finish_in_worker, finish_done) == 0);
}

static void host_image_abort(void *context, void *load)
{
    struct upload *upload = load;
    (void)context;
    image_load_abort(upload->load);
    upload_free(upload);
}

static void host_image_each(void *context, void (*each)(void *user, const struct api_image *image),
                            void *user)
{
    struct agent *agent = context;
    struct image_list list = {.items = NULL};
    image_store_list(agent->image_store, &list);
    for (size_t i = 0; i < list.count; i++) {
        struct buf references = BUF_INIT;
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
        buf_fini(&references);
    }
    image_list_fini(&list);
}

const struct api_host_images host_images = {
    .builds = &host_builds,
    .load_begin = host_image_begin,
    .load_write = host_image_write,
    .load_finish = host_image_finish,
    .load_abort = host_image_abort,
    .each = host_image_each,
    .each_in_namespace = namespace_images_each,
    .remove_in_namespace = namespace_images_remove,
    .pull = pull_client_join,
    .pull_leave = pull_client_leave,
    .measure_prefetch = prefetch_measure,
    .remove = prune_or_remove,
    .blob_open = blobs_open_one,
    .blob_read = blobs_read_one,
    .blob_close = blobs_close_one,
};
