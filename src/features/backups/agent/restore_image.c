/* Restores an image by pulling it from its snapshot, and announces it like a loaded image. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "image/digest.h"
#include "image/source.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/loaded_images.h"
#include "src/features/backups/agent/operations.h"

struct source {
    const struct target *target;
    const char *snapshot_id;
    pthread_mutex_t lock; /* Layers are pulled in parallel, but a repository serves one thread. */
};

struct stream {
    const struct image_sink *sink;
    uint64_t skipped_bytes; /* What the store already has. */
};

static int pass_on(void *context, struct bytes piece, struct error *error)
{
    struct stream *stream = context;
    size_t skipped_bytes =
        stream->skipped_bytes < piece.size_bytes ? stream->skipped_bytes : piece.size_bytes;
    stream->skipped_bytes -= skipped_bytes;
    if (skipped_bytes == piece.size_bytes)
        return 0;
    return stream->sink->write(stream->sink->context, piece.data + skipped_bytes,
                               piece.size_bytes - skipped_bytes, error);
}

static int read_blob(void *context, const struct image_reference *reference, const char *digest,
                     uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                     struct error *error)
{
    struct source *source = context;
    struct stream stream = {.sink = sink, .skipped_bytes = offset_bytes};
    pthread_mutex_lock(&source->lock);
    int result = repository_stream_file(source->target->repository, source->snapshot_id,
                                        digest_hex(digest), pass_on, &stream, error);
    pthread_mutex_unlock(&source->lock);
    return result;
}

static int read_manifest(void *context, const struct image_reference *reference, struct buf *text,
                         struct error *error)
{
    const struct source *source = context;
    return repository_read_file(source->target->repository, source->snapshot_id,
                                digest_hex(reference->digest), text, error);
}

/* Sets `result`. An image that the cluster knows is restored again if this node lacks
 * it, because all of its copies may be lost. */
static int prepare(struct operation *operation, struct error *error)
{
    const char *digest = operation->request->digest, *result = "restored";
    struct image_reference reference;
    struct loaded_image loaded;
    struct image_known known;
    if (image_reference_parse(operation->request->image, &reference, error) < 0)
        return -1;
    if (!image_digest_is_valid(digest))
        return error_set(error, ERROR_INVALID, "the image's digest is invalid");
    bool exists = loaded_find(operation->agent, &reference, &loaded);
    if (exists && !string_equal(loaded.digest, digest))
        result = "skipped: it exists and differs; `shoal image rm` removes it";
    else if (exists && image_store_has(operation->agent->image_store, &reference, &known))
        result = "unchanged";
    operation->result = result;
    return 0;
}

static bool is_needed(const struct operation *operation)
{
    return string_equal(operation->result, "restored");
}

static int pull(struct operation *operation, struct source *source, struct error *error)
{
    const struct image_load_options options = {.name = operation->request->image};
    const struct image_source from = {
        .context = source, .manifest = read_manifest, .blob = read_blob};
    struct image_progress progress = {.cancelled = false};
    char reference[IMAGE_REFERENCE_BYTES_MAX + IMAGE_DIGEST_BYTES_MAX];
    char digest[IMAGE_DIGEST_BYTES_MAX];
    TEXT_FORMAT(reference, "%s@%s", options.name, operation->request->digest);
    return image_store_pull(operation->agent->image_store, reference, &from, &options, &progress,
                            digest, error);
}

static int run(struct operation *operation, struct target *target, struct error *error)
{
    struct source source = {.target = target, .lock = PTHREAD_MUTEX_INITIALIZER};
    operation_print(operation, json_pack("{s:s}", "result", operation->result));
    if (!is_needed(operation))
        return 0;
    if (target_enter(target, TARGET_CLUSTER_PATH, false, error) < 0 ||
        target_list(target, error) < 0)
        return -1;
    for (size_t i = 0; i < target->snapshots.count; i++)
        if (target_has_tag(&target->snapshots.items[i], "image", operation->request->digest))
            source.snapshot_id = target->snapshots.items[i].id;
    if (source.snapshot_id == NULL)
        return error_set(error, ERROR_NOT_FOUND,
                         "no node had the image at the time of the backup; build or load it again");
    return pull(operation, &source, error);
}

static void on_announced(void *user, const struct error *error)
{
    struct operation *operation = user;
    if (error != NULL)
        operation->error = *error;
    operation_end(operation);
}

static void finish(struct operation *operation)
{
    struct agent *agent = operation->agent;
    struct image_strings names = {.count = 0};
    if (operation->error.code != ERROR_NONE || !is_needed(operation)) {
        operation_end(operation);
        return;
    }
    image_strings_add(&names, operation->request->image);
    loaded_announce(agent, &names, on_announced, operation);
    agent_due(agent, WORK_WAITING_PODS);
}

const struct operation_type operation_image = {
    .name = "image", .prepare = prepare, .run = run, .finish = finish};
