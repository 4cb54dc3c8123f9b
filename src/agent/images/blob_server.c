/* Serves image blobs to peers: from the store, from a pull in progress, or from the registry if
 * this node was chosen to fetch them. */
#include "src/agent/images/blob_server.h"

#include <bsd/sys/queue.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/tree.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "registry/registry.h"
#include "runtime/root.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/blob_proofs.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/images/pull_secrets.h"
#include "src/agent/images/pulls.h"
#include "src/agent/images/sources/copies.h"
#include "src/agent/jobs.h"
#include "src/agent/state/step.h"

/* Maximum concurrent registry fetches for peers. At the limit, peers try the next node. */
#define FETCHES_MAX 8
/* Polling interval for readers of a blob that is still downloading. */
#define WAIT_MS 20
/* Read-ahead size, so that the event loop finds the next chunks in the page cache. */
#define AHEAD_BYTES (4 << 20)
/* How long blobs that were fetched for peers are kept after the last fetch. This gives all nodes
 * that start a workload time to download them. */
#define KEEP_MS 600000

/* A blob that is being downloaded from the registry. */
struct fetch {
    TAILQ_ENTRY(fetch) entry;
    struct blobs *blobs;
    char *image, *secrets;
    char digest[IMAGE_DIGEST_BYTES_MAX], origin[IMAGE_REFERENCE_BYTES_MAX];
    uint64_t size_bytes;
    size_t readers_count;
    struct image_progress progress;
    bool ended;
    struct error error;
};

/* A peer that is reading a blob. */
struct reader {
    TAILQ_ENTRY(reader) entry;
    struct agent *agent;
    char digest[IMAGE_DIGEST_BYTES_MAX];
    char origin[IMAGE_REFERENCE_BYTES_MAX]; /* Only a download from this origin is awaited. */
    struct fetch *fetch;                    /* NULL if no fetch was started for this reader. */
    int fd;                                 /* -1 until data arrives. */
    uint64_t offset_bytes;
    uint64_t stride, sent_bytes;
    uint64_t ahead_bytes; /* The offset at which the next read-ahead is due. */
    bool waits, was_complete;
    bool is_source; /* It reads a file of the source volume whose image is `origin`. */
    void (*on_more)(void *user);
    void *user;
};

TAILQ_HEAD(fetches, fetch);
TAILQ_HEAD(readers, reader);

struct blobs {
    struct agent *agent;
    struct fetches fetches;
    struct readers readers;
    size_t running_count;
    uv_timer_t timer; /* Wakes waiting readers. */
    uv_timer_t
        cleanup; /* Deletes blobs that were fetched for peers and that no local image needs. */
    size_t handles_count;
};

/* ---- Fetching from the registry */

/* Downloads a blob from the registry on behalf of a peer. It uses the same source as a normal pull,
 * which records a proof that the namespace may read the blob (blob_proofs.h). Peers ask
 * for that proof before they use a copy instead of contacting the registry. */
static void fetch_from(struct fetch *fetch, const struct image_source *registry)
{
    const struct agent *agent = fetch->blobs->agent;
    struct peers_progress sender = {.node = 0};
    struct peers *peers = peers_new(&(struct peers_options){.jobs = agent->jobs,
                                                            .image = fetch->image,
                                                            .secrets = fetch->secrets,
                                                            .registry = registry,
                                                            .pinned_digest = "",
                                                            .proofs = agent->images->proofs,
                                                            .is_coordinator = true,
                                                            .cancelled = &fetch->progress.cancelled,
                                                            .progress = &sender});
    (void)image_store_fetch(agent->image_store, fetch->image, fetch->digest, fetch->size_bytes,
                            peers_source(peers), &fetch->progress, &fetch->error);
    peers_free(peers);
}

static void run(void *context)
{
    struct fetch *fetch = context;
    struct agent *agent = fetch->blobs->agent;
    struct buf missing = BUF_INIT;
    const struct registry_options options = {
        .config_file = agent->options->registries_file,
        .docker_config_file = REGISTRY_DOCKER_CONFIG_FILE,
        .logins = pull_secrets_read(agent, fetch->secrets, &missing),
        .cancelled = &fetch->progress.cancelled,
    };
    struct registry *registry = NULL;
    if (registry_new(&options, fetch->image, &registry, &fetch->error) == 0)
        fetch_from(fetch, registry_source(registry));
    registry_free(registry);
    json_decref(options.logins);
    /* Not reported here; the requesting node checks for missing Secrets itself. */
    buf_fini(&missing);
}

static void release(struct fetch *fetch)
{
    if (!fetch->ended || fetch->readers_count > 0)
        return;
    TAILQ_REMOVE(&fetch->blobs->fetches, fetch, entry);
    mem_free(fetch->image);
    mem_free(fetch->secrets);
    mem_free(fetch);
}

static void on_cleanup(uv_timer_t *timer)
{
    const struct blobs *blobs = timer->data;
    pulls_clean(blobs->agent);
}

static void on_ended(void *context)
{
    struct fetch *fetch = context;
    fetch->ended = true;
    fetch->blobs->running_count--;
    uv_timer_start(&fetch->blobs->cleanup, on_cleanup, KEEP_MS, 0);
    release(fetch);
}

static struct fetch *find(struct blobs *blobs, const char *origin, const char *digest)
{
    struct fetch *fetch = NULL;
    TAILQ_FOREACH (fetch, &blobs->fetches, entry)
        if (!fetch->ended && string_equal(fetch->digest, digest) &&
            string_equal(fetch->origin, origin))
            return fetch;
    return NULL;
}

static int begin_fetch(struct blobs *blobs, const char *origin,
                       const struct api_blob_request *request, struct fetch **ret_fetch,
                       struct error *error)
{
    struct fetch *fetch = find(blobs, origin, request->digest);
    if (fetch == NULL && blobs->running_count == FETCHES_MAX)
        return error_set(error, ERROR_UNAVAILABLE,
                         "this node is already fetching %d blobs; try again later", FETCHES_MAX);
    if (fetch == NULL) {
        fetch = MEM_NEW(struct fetch);
        fetch->blobs = blobs;
        fetch->image = mem_strdup(request->image);
        fetch->secrets = mem_strdup(string_or_empty(request->secrets));
        fetch->size_bytes = request->size_bytes;
        memcpy(fetch->digest, request->digest, strlen(request->digest) + 1);
        memcpy(fetch->origin, origin, strlen(origin) + 1);
        TAILQ_INSERT_TAIL(&blobs->fetches, fetch, entry);
        if (!jobs_start(blobs->agent->jobs, run, on_ended, fetch)) {
            fetch->ended = true;
            release(fetch);
            return error_set(error, ERROR_UNAVAILABLE,
                             "cannot fetch the image blob: this node cannot start a thread");
        }
        blobs->running_count++;
    }
    fetch->readers_count++;
    *ret_fetch = fetch;
    return 0;
}

/* ---- Reading */

/* Resolves `text`, a digest or an image name, to a digest. A name resolves to its manifest. */
static int find_digest(struct agent *agent, const char *text,
                       char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    struct image_reference reference;
    struct image_known known;
    if (image_digest_is_valid(text)) {
        memcpy(ret_digest, text, strlen(text) + 1);
        return 0;
    }
    if (image_reference_parse(text, &reference, error) < 0)
        return -1;
    if (!image_store_has(agent->image_store, &reference, &known))
        return error_set(error, ERROR_NOT_FOUND, "image \"%s\" is not on node %s", text,
                         agent->name);
    memcpy(ret_digest, known.manifest_digest, sizeof(known.manifest_digest));
    return 0;
}

/* A manifest from a registry can list any digest as the blob of a layer that the node already has.
 * That must not reveal the manifest or configuration of another image. */
static bool names_an_image(struct agent *agent, const char *digest)
{
    struct image_reference reference;
    struct image_known known;
    struct error ignored = ERROR_INIT;
    return image_reference_parse(digest, &reference, &ignored) == 0 &&
           image_store_has(agent->image_store, &reference, &known);
}

static bool lists_blob(struct agent *agent, const char *manifest_digest, const char *digest)
{
    int fd = -1;
    if (image_store_blob(agent->image_store, manifest_digest, &fd) == IMAGE_BLOB_NONE)
        return false;
    buf_auto_t text = BUF_INIT;
    struct error ignored = ERROR_INIT;
    char path[FD_PATH_BYTES_MAX];
    (void)file_read(AT_FDCWD, fd_path(fd, path), 0, IMAGE_MANIFEST_BYTES_MAX, &text, &ignored);
    close(fd);
    json_auto_t *manifest = json_parse_buf(&text);
    bool found = false;
    JSON_ARRAY_FOREACH (layer, json_object_get(manifest, "layers"))
        found = found || string_equal(field_text(layer, "digest"), digest);
    found = (found && !names_an_image(agent, digest)) ||
            string_equal(field_text(manifest, "config.digest"), digest);
    return found;
}

/* Finds the digest for a user of a namespace, who may read only the blobs of its pods' images. */
static int find_digest_in(struct agent *agent, const struct api_blob_request *request,
                          char ret_digest[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    struct image *image = NULL;
    char stored[IMAGE_REFERENCE_BYTES_MAX];
    buf_auto_t secrets = BUF_INIT;
    const char *name = request->image != NULL ? request->image : request->digest;
    pull_secrets_list_default(agent, request->namespace_name, &secrets);
    int result = namespace_images_find(
        agent, request->namespace_name,
        namespace_images_resolve_any(agent, request->namespace_name, name, stored),
        buf_text(&secrets), &image, error);
    if (result < 0)
        return -1;
    if (request->image != NULL && !lists_blob(agent, image->manifest_digest, request->digest))
        result = error_set(error, ERROR_NOT_FOUND, "image \"%s\" has no such blob", name);
    snprintf(ret_digest, IMAGE_DIGEST_BYTES_MAX, "%s",
             request->image != NULL ? request->digest : image->manifest_digest);
    image_free(image);
    return result;
}

bool blobs_is_proven(void *context, const char *digest, const char *secrets)
{
    const struct agent *agent = context;
    return agent->images->proofs != NULL &&
           blob_proofs_have(agent->images->proofs, secrets, digest, NULL);
}

/* Users of a namespace cannot read the files of sources. Neither can a pull for a registry's
 * manifest, which names its image only together with a size. */
static bool asks_for_source(const struct api_blob_request *request)
{
    return request->namespace_name == NULL && request->size_bytes == 0 && request->image != NULL &&
           string_has_prefix(request->image, SOURCE_IMAGE_PREFIX);
}

static enum image_blob_state open_served(const struct agent *agent, bool is_source,
                                         const char *origin, const char *digest, int *ret_fd)
{
    return is_source ? image_tree_open(agent->image_store, origin, digest, ret_fd)
                     : image_store_blob_from(agent->image_store, origin, digest, ret_fd);
}

int blobs_open_one(void *context, const struct api_blob_request *given, void (*on_more)(void *user),
                   void *user, void **ret_blob, struct error *error)
{
    struct agent *agent = context;
    struct fetch *fetch = NULL;
    int fd = -1;
    struct api_blob_request wanted = *given;
    const struct api_blob_request *request = &wanted;
    char digest[IMAGE_DIGEST_BYTES_MAX], origin[IMAGE_REFERENCE_BYTES_MAX];
    if ((given->namespace_name != NULL ? find_digest_in(agent, given, digest, error)
                                       : find_digest(agent, given->digest, digest, error)) < 0)
        return -1;
    wanted.digest = digest;
    if (agent->images->blobs == NULL || agent->closing)
        return error_set(error, ERROR_UNAVAILABLE,
                         "images are unavailable while the agent is starting or stopping");
    const bool is_source = asks_for_source(request);
    if (is_source)
        TEXT_COPY(origin, request->image);
    else
        peers_origin(request->image, request->secrets, origin);
    enum image_blob_state state = open_served(agent, is_source, origin, request->digest, &fd);
    if (state == IMAGE_BLOB_DOWNLOADING && request->complete) {
        close(fd);
        return error_set(error, ERROR_NOT_FOUND, "blob %s is not on this node yet",
                         request->digest);
    }
    if (state == IMAGE_BLOB_NONE) {
        if (request->image == NULL || is_source)
            return error_set(error, ERROR_NOT_FOUND, "blob %s is not on this node",
                             request->digest);
        if (begin_fetch(agent->images->blobs, origin, request, &fetch, error) < 0)
            return -1;
    }
    struct reader *reader = MEM_NEW(struct reader);
    *reader = (struct reader){.agent = agent,
                              .fetch = fetch,
                              .fd = fd,
                              .is_source = is_source,
                              .was_complete = state == IMAGE_BLOB_COMPLETE,
                              .offset_bytes = request->offset_bytes,
                              .stride = request->stride,
                              .on_more = on_more,
                              .user = user};
    memcpy(reader->digest, request->digest, strlen(request->digest) + 1);
    memcpy(reader->origin, origin, strlen(origin) + 1);
    TAILQ_INSERT_TAIL(&agent->images->blobs->readers, reader, entry);
    *ret_blob = reader;
    return 0;
}

static void on_timer(uv_timer_t *timer)
{
    struct blobs *blobs = timer->data;
    struct reader *reader = TAILQ_FIRST(&blobs->readers);
    while (reader != NULL) {
        struct reader *next = TAILQ_NEXT(reader, entry);
        if (reader->waits)
            /* The callback may close this reader, but must not close others. */
            reader->on_more(reader->user);
        reader = next;
    }
    if (TAILQ_EMPTY(&blobs->readers))
        uv_timer_stop(timer);
}

/* Decides, when no data is available, whether the blob is complete, still downloading or lost. */
static int at_end(struct reader *reader, enum image_blob_state state, enum api_log_state *ret_state,
                  struct error *error)
{
    struct stat status;
    bool fetching = reader->fetch != NULL && !reader->fetch->ended;
    /* The download is lost if its file was unlinked, which never happens to a complete blob. The
     * checksum of a source's file has no link at all. */
    const bool needs_link = !reader->is_source || !reader->was_complete;
    bool gone =
        reader->fd >= 0 && (fstat(reader->fd, &status) < 0 || (needs_link && status.st_nlink == 0));
    if (gone || (state == IMAGE_BLOB_NONE && !fetching))
        return error_set(error, ERROR_UNAVAILABLE, "the download of the image blob was aborted");
    if (state == IMAGE_BLOB_COMPLETE && reader->fd >= 0) {
        *ret_state = reader->offset_bytes < (uint64_t)status.st_size ? API_LOG_MORE : API_LOG_END;
        return 0;
    }
    struct blobs *blobs = reader->agent->images->blobs;
    reader->waits = true;
    *ret_state = API_LOG_WAIT;
    if (uv_is_active((uv_handle_t *)&blobs->timer) == 0)
        uv_timer_start(&blobs->timer, on_timer, WAIT_MS, WAIT_MS);
    return 0;
}

/* Moves past the bytes that were read, and past the stripes that other nodes send. */
static void advance(struct reader *reader, size_t size_bytes)
{
    if (reader->offset_bytes >= reader->ahead_bytes) {
        posix_fadvise(reader->fd, (off_t)reader->offset_bytes, 2L * AHEAD_BYTES,
                      POSIX_FADV_WILLNEED);
        reader->ahead_bytes = reader->offset_bytes + AHEAD_BYTES;
    }
    reader->offset_bytes += size_bytes;
    reader->sent_bytes += size_bytes;
    if (reader->stride > 1 && reader->sent_bytes % API_BLOB_STRIPE_BYTES == 0)
        reader->offset_bytes += (reader->stride - 1) * API_BLOB_STRIPE_BYTES;
}

int blobs_read_one(void *context, void *blob, struct buf *out, size_t size_bytes_max,
                   enum api_log_state *ret_state, struct error *error)
{
    struct agent *agent = context;
    struct reader *reader = blob;
    uint8_t data[64 << 10];
    reader->waits = false;
    /* Get the blob's state before reading. If it is complete at this point, the read cannot miss
     * any bytes. */
    enum image_blob_state state = open_served(agent, reader->is_source, reader->origin,
                                              reader->digest, reader->fd < 0 ? &reader->fd : NULL);
    if (reader->fd < 0)
        return at_end(reader, state, ret_state, error);
    uint64_t stripe_left_bytes = API_BLOB_STRIPE_BYTES - reader->sent_bytes % API_BLOB_STRIPE_BYTES;
    if (stripe_left_bytes < size_bytes_max)
        size_bytes_max = (size_t)stripe_left_bytes;
    ssize_t size =
        pread(reader->fd, data, size_bytes_max < sizeof(data) ? size_bytes_max : sizeof(data),
              (off_t)reader->offset_bytes);
    if (size < 0)
        return error_set_errno(error, errno, "cannot read blob %s", reader->digest);
    if (size == 0)
        return at_end(reader, state, ret_state, error);
    buf_append(out, data, (size_t)size);
    advance(reader, (size_t)size);
    agent_count_traffic(agent, (size_t)size);
    *ret_state = API_LOG_MORE;
    return 0;
}

void blobs_close_one(void *context, void *blob)
{
    struct agent *agent = context;
    struct reader *reader = blob;
    TAILQ_REMOVE(&agent->images->blobs->readers, reader, entry);
    if (reader->fd >= 0)
        close(reader->fd);
    if (reader->fetch != NULL) {
        /* Keep fetching even without readers, because a peer that disconnected will soon request
         * the rest. */
        reader->fetch->readers_count--;
        release(reader->fetch);
    }
    mem_free(reader);
}

/* ---- Lifecycle */

void blobs_open(struct agent *agent)
{
    struct blobs *blobs = MEM_NEW(struct blobs);
    blobs->agent = agent;
    TAILQ_INIT(&blobs->fetches);
    TAILQ_INIT(&blobs->readers);
    loop_timer_init(agent, &blobs->timer, blobs);
    loop_timer_init(agent, &blobs->cleanup, blobs);
    blobs->handles_count = 2;
    agent->images->blobs = blobs;
}

static void on_closed(uv_handle_t *handle)
{
    struct blobs *blobs = handle->data;
    if (--blobs->handles_count == 0)
        mem_free(blobs);
}

void blobs_close(struct agent *agent)
{
    struct blobs *blobs = agent->images->blobs;
    struct fetch *fetch = NULL;
    if (blobs == NULL)
        return;
    TAILQ_FOREACH (fetch, &blobs->fetches, entry)
        atomic_store(&fetch->progress.cancelled, true);
    while (blobs->running_count > 0 || !TAILQ_EMPTY(&blobs->readers))
        uv_run(agent->loop, UV_RUN_ONCE);
    agent->images->blobs = NULL;
    uv_close((uv_handle_t *)&blobs->timer, on_closed);
    uv_close((uv_handle_t *)&blobs->cleanup, on_closed);
}
