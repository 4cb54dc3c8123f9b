/* Backs up built and loaded images, from whichever node has them. A restore could not pull those
 * from a registry. */
#include "src/features/backups/agent/images.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/peer_source.h"

/* The layers that the image store allows, the configuration and the manifest. */
#define BLOBS_MAX 258

/* The blobs of one image, as open files that are named after their digests. */
struct blobs {
    struct agent *agent;
    const struct image_source *peers;
    struct repository_source sources[BLOBS_MAX];
    char digests[BLOBS_MAX][IMAGE_DIGEST_BYTES_MAX];
    size_t count;
};

/* ---- Collecting an image from whichever node has it */

struct download {
    int fd;
    struct digest *digest;
    uint64_t left_bytes;
};

static int write_download(void *context, const void *data, size_t size_bytes, struct error *error)
{
    struct download *download = context;
    if (size_bytes > download->left_bytes)
        return error_set(error, ERROR_CORRUPT, "another node sent too much data");
    download->left_bytes -= size_bytes;
    digest_add(download->digest, data, size_bytes);
    return fd_write_all(download->fd, data, size_bytes) < 0
               ? error_set_errno(error, errno, "cannot write a temporary file")
               : 0;
}

/* Returns a temporary file with the verified blob. `size_bytes` is 0 for a manifest. */
static int download_blob(const struct blobs *blobs, const char *digest, uint64_t size_bytes,
                         struct error *error)
{
    struct download download = {
        .fd = open(blobs->agent->options->data_dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600),
        .left_bytes = size_bytes > 0 ? size_bytes : IMAGE_MANIFEST_BYTES_MAX};
    const struct image_sink sink = {.context = &download, .write = write_download};
    const struct image_reference unused = {.name = ""};
    char actual[IMAGE_DIGEST_BYTES_MAX];
    if (download.fd < 0)
        return error_set_errno(error, errno, "cannot create a temporary file");
    download.digest = digest_new();
    int result =
        blobs->peers->blob(blobs->peers->context, &unused, digest, size_bytes, 0, &sink, error);
    digest_take(download.digest, actual);
    digest_free(download.digest);
    if (result == 0 && !string_equal(actual, digest))
        result = error_set(error, ERROR_CORRUPT, "another node sent a damaged copy");
    if (result == 0 && lseek(download.fd, 0, SEEK_SET) == 0)
        return download.fd;
    fd_close(download.fd);
    return -1;
}

static int add_blob(struct blobs *blobs, const char *digest, uint64_t size_bytes,
                    struct error *error)
{
    int fd = -1;
    if (!image_digest_is_valid(digest) || blobs->count == BLOBS_MAX)
        return error_set(error, ERROR_CORRUPT, "its manifest is invalid");
    for (size_t i = 0; i < blobs->count; i++)
        if (string_equal(blobs->digests[i], digest))
            return 0;
    if (image_store_blob(blobs->agent->image_store, digest, &fd) != IMAGE_BLOB_COMPLETE || fd < 0) {
        fd_close(fd);
        if ((fd = download_blob(blobs, digest, size_bytes, error)) < 0)
            return -1;
    }
    char *kept = memcpy(blobs->digests[blobs->count], digest, IMAGE_DIGEST_BYTES_MAX);
    blobs->sources[blobs->count++] = (struct repository_source){.name = digest_hex(kept), .fd = fd};
    return 0;
}

static int add_described(struct blobs *blobs, const json_t *descriptor, struct error *error)
{
    return add_blob(blobs, field_text(descriptor, "digest"),
                    (uint64_t)field_number(descriptor, "size", 0), error);
}

static int add_all(struct blobs *blobs, const char *manifest_digest, struct error *error)
{
    if (add_blob(blobs, manifest_digest, 0, error) < 0)
        return -1;
    char *text = mem_alloc(IMAGE_MANIFEST_BYTES_MAX, 1);
    ssize_t size_bytes = pread(blobs->sources[0].fd, text, IMAGE_MANIFEST_BYTES_MAX, 0);
    json_auto_t *manifest = size_bytes > 0 ? json_loadb(text, (size_t)size_bytes, 0, NULL) : NULL;
    const json_t *layers = field_at(manifest, "layers");
    mem_free(text);
    int result = add_described(blobs, field_at(manifest, "config"), error);
    for (size_t i = 0; i < json_array_size(layers) && result == 0; i++)
        result = add_described(blobs, json_array_get(layers, i), error);
    return result;
}

static int collect(const struct backup_task *task, const json_t *image, struct blobs *blobs,
                   struct error *error)
{
    struct loaded_image loaded = {.node = (uint64_t)field_number(image, "node", 0)};
    struct peers_progress progress = {.node = 0};
    TEXT_COPY(loaded.name, field_text(image, "image"));
    TEXT_COPY(loaded.digest, field_text(image, "digest"));
    TEXT_COPY(loaded.architecture, field_text(image, "architecture"));
    const struct peers_options options = {.jobs = task->agent->jobs,
                                          .image = loaded.name,
                                          .secrets = "",
                                          .pinned_digest = loaded.digest,
                                          .loaded = &loaded,
                                          .cancelled = task->cancelled,
                                          .progress = &progress};
    struct peers *peers = peers_new(&options);
    blobs->agent = task->agent;
    blobs->peers = peers_source(peers);
    int result = add_all(blobs, loaded.digest, error);
    peers_free(peers);
    return result;
}

/* ---- Storing */

static void format_owner(uint64_t series, char owner[static 17])
{
    snprintf(owner, 17, "%016" PRIx64, series);
}

static int store(struct backup_task *task, struct target *target, const json_t *image,
                 const char *owner, struct error *warning, struct error *error)
{
    MEM_AUTO struct blobs *blobs = MEM_NEW(struct blobs);
    struct repository_backup_result stored;
    struct error missing = ERROR_INIT;
    json_auto_t *tags = json_array();
    int result = 0;
    target_add_tag(tags, "image=%s", field_text(image, "digest"));
    target_add_tag(tags, "name=%s", field_text(image, "image"));
    target_add_tag(tags, "owner=%s", owner);
    if (collect(task, image, blobs, &missing) < 0)
        error_set(warning, missing.code, "cannot read image %s: %s", field_text(image, "image"),
                  missing.message);
    else
        result = target_store(target,
                              (struct repository_backup_options){.sources = blobs->sources,
                                                                 .sources_count = blobs->count,
                                                                 .time_ms = agent_now().wall_ms,
                                                                 .host = task->agent->name},
                              tags, &stored, error);
    for (size_t i = 0; i < blobs->count; i++)
        fd_close(blobs->sources[i].fd);
    return result;
}

int backup_images_store(struct backup_task *task, struct target *target, const json_t *images,
                        json_t *tags, struct error *warning, struct error *error)
{
    json_auto_t *present = json_object();
    char owner[17];
    int result = 0;
    format_owner(task->backup.record.series, owner);
    /* Storing an image again repairs its damaged snapshots. */
    for (size_t i = 0; i < target->snapshots.count && task->backup.record.damage[0] == '\0'; i++) {
        const char *digest = repository_snapshot_tag(&target->snapshots.items[i], "image");
        if (digest != NULL && target_has_tag(&target->snapshots.items[i], "owner", owner))
            json_object_set_new(present, digest, json_true());
    }
    for (size_t i = 0; i < json_array_size(images) && result == 0; i++) {
        const json_t *image = json_array_get(images, i);
        const char *digest = field_text(image, "digest");
        target_add_tag(tags, "uses=%s", digest);
        if (json_object_get(present, digest) == NULL)
            result = store(task, target, image, owner, warning, error);
        json_object_set_new(present, digest, json_true());
    }
    return result;
}

void backup_images_expire(const struct target *target, uint64_t series, bool *expired)
{
    const struct repository_snapshots *snapshots = &target->snapshots;
    json_auto_t *used = json_object();
    char owner[17];
    format_owner(series, owner);
    for (size_t i = 0; i < snapshots->count; i++)
        for (char *const *tag = snapshots->items[i].tags; *tag != NULL && !expired[i]; tag++)
            if (string_has_prefix(*tag, "uses="))
                json_object_set_new(used, *tag + strlen("uses="), json_true());
    /* Keep one snapshot of each image that is used. Those of the same image have the same data. */
    for (size_t i = snapshots->count; i-- > 0 && snapshots->damaged_count == 0;) {
        const char *digest = repository_snapshot_tag(&snapshots->items[i], "image");
        if (digest != NULL && target_has_tag(&snapshots->items[i], "owner", owner))
            expired[i] = json_object_del(used, digest) != 0;
    }
}
