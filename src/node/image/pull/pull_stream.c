/* Receives a layer of unknown digest, and then pulls an image that consists of it. */
#include "image/stream.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/architecture.h"
#include "image/digest.h"
#include "os/file.h"
#include "pull.h"

#define OCI "application/vnd.oci.image."

struct stream_documents {
    struct buf manifest, config;
};

static int give_manifest(void *context, const struct image_reference *reference, struct buf *text,
                         struct error *error)
{
    const struct stream_documents *documents = context;
    (void)reference, (void)error;
    buf_append_text(text, buf_text(&documents->manifest));
    return 0;
}

/* The store has the layer, so it asks only for the configuration. */
static int give_config(void *context, const struct image_reference *reference, const char *digest,
                       uint64_t size_bytes, uint64_t offset_bytes, const struct image_sink *sink,
                       struct error *error)
{
    const struct buf *config = &((const struct stream_documents *)context)->config;
    (void)reference, (void)digest, (void)size_bytes, (void)offset_bytes;
    return sink->write(sink->context, config->data, config->size_bytes, error);
}

/* The name makes the image's ID unique, even if another source has the same data. */
static int add_stream_image(struct pull *pull, const struct descriptor *blob, struct error *error)
{
    char id[IMAGE_DIGEST_BYTES_MAX];
    struct stream_documents documents = {.manifest = BUF_INIT, .config = BUF_INIT};
    const struct image_source source = {
        .context = &documents, .manifest = give_manifest, .blob = give_config};
    buf_printf(&documents.config,
               "{\"architecture\":\"" ARCHITECTURE "\",\"os\":\"linux\",\"comment\":\"%s\","
               "\"rootfs\":{\"type\":\"layers\",\"diff_ids\":[\"%s\"]}}",
               pull->options.name, blob->digest);
    digest_of(documents.config.data, documents.config.size_bytes, id);
    buf_printf(&documents.manifest,
               "{\"schemaVersion\":2,\"mediaType\":\"" OCI "manifest.v1+json\",\"config\":{"
               "\"mediaType\":\"" OCI "config.v1+json\",\"digest\":\"%s\",\"size\":%zu},\"layers\":"
               "[{\"mediaType\":\"" OCI "layer.v1.tar\",\"digest\":\"%s\",\"size\":%llu}]}",
               id, documents.config.size_bytes, blob->digest, (unsigned long long)blob->size_bytes);
    int result = image_store_pull(pull->store, pull->options.name, &source, &pull->options,
                                  pull->progress, id, error);
    buf_fini(&documents.manifest);
    buf_fini(&documents.config);
    return result;
}

int image_store_receive(struct image_store *store, const struct image_stream *stream,
                        struct image_progress *progress, struct error *error)
{
    const uint64_t max = stream->size_bytes_max;
    const char *temporary = stream->temporary_digest;
    const struct image_load_options options = {
        .name = stream->name,
        .cancelled = &progress->cancelled,
        .limits = {.archive_bytes_max = max, .unpacked_bytes_max = max, .file_bytes_max = max}};
    struct descriptor blob = {.size_bytes = 0};
    struct pull_layer layer = {.blob = &blob, .diff_id = blob.digest};
    struct pull pull = {.store = store,
                        .options = store_options(&options),
                        .progress = progress,
                        .stream = stream,
                        .streamed = &blob};
    (void)snprintf(blob.digest, sizeof(blob.digest), "%s", temporary);
    char id[IMAGE_DIGEST_BYTES_MAX];
    pull_download_id(NULL, temporary, id);
    pull_hold(store, id);
    (void)holds_begin(&store->holds, id, &progress->cancelled); /* Nobody else has it. */
    int result = pull_streamed_layer(&pull, &layer, error);
    holds_end(&store->holds, id);
    holds_drop(&store->holds, id);
    if (result == 0)
        result = add_stream_image(&pull, &blob, error);
    if (strcmp(blob.digest, temporary) != 0)
        holds_drop(&store->holds, blob.digest);
    return result;
}

bool image_has_stream(const struct image *image)
{
    char path[PATH_MAX];
    for (size_t i = 0; i < image->lowerdirs.count; i++) {
        (void)snprintf(path, sizeof(path), "%s/" IMAGE_STREAM_DIRECTORY, image->lowerdirs.items[i]);
        if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
            return true;
    }
    return false;
}

/* A tar starts with the name of its first member. */
bool image_blob_is_stream(struct image_store *store, const char *digest)
{
    char name[sizeof(IMAGE_STREAM_DIRECTORY)] = "";
    fd_auto_t fd = -1;
    return image_store_blob(store, digest, &fd) != IMAGE_BLOB_NONE &&
           fd_read_full(fd, name, sizeof(name) - 1) > 0 &&
           strcmp(name, IMAGE_STREAM_DIRECTORY) == 0;
}
