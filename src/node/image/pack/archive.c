#include "image/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/json/dump.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "image/digest.h"
#include "os/file.h"
#include "tar/writer.h"

int image_archive_open(struct image_archive *archive, int dir_fd, struct error *error)
{
    archive->manifests = json_array();
    archive->writer = tar_writer_new(tar_sink_fd, &archive->fd);
    archive->fd = openat(dir_fd, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    archive->layer_fd = openat(dir_fd, ".", O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    return archive->fd < 0 || archive->layer_fd < 0
               ? error_set_errno(error, errno,
                                 "cannot create a temporary file for the image archive")
               : 0;
}

void image_archive_close(struct image_archive *archive)
{
    if (archive->writer == NULL) /* The archive was never opened. */
        return;
    tar_writer_free(archive->writer);
    fd_close(archive->fd);
    fd_close(archive->layer_fd);
    json_decref(archive->manifests);
}

static void blob_name(const char *digest, char name[static 100])
{
    snprintf(name, 100, "blobs/sha256/%s", digest + strlen("sha256:"));
}

/* Adds a JSON document as a blob and returns its descriptor in `ret_descriptor`. */
static int add_document(struct image_archive *archive, const json_t *document,
                        const char *media_type, json_t **ret_descriptor, struct error *error)
{
    char name[100];
    char digest[IMAGE_DIGEST_BYTES_MAX];
    MEM_AUTO char *text = json_dump_text(document, JSON_COMPACT | JSON_SORT_KEYS);
    digest_of(text, strlen(text), digest);
    blob_name(digest, name);
    int result = tar_writer_add_text(archive->writer, name, text, error);
    if (result == 0)
        *ret_descriptor = json_pack("{s:s, s:s, s:I}", "mediaType", media_type, "digest", digest,
                                    "size", (json_int_t)strlen(text));
    return result;
}

int image_archive_add_layer(struct image_archive *archive, const char *directory,
                            struct image_created_layer *ret_layer, struct error *error)
{
    char name[100];
    struct image_created_layer layer;
    int dir_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0)
        return error_set_errno(error, errno, "%s", directory);
    int result = image_create_layer(dir_fd, archive->layer_fd, &layer, error);
    close(dir_fd);
    if (result < 0)
        return -1;
    blob_name(layer.digest, name);
    *ret_layer = layer;
    const struct tar_member member = {
        .type = TAR_FILE, .path = name, .mode = 0644, .size_bytes = layer.size_bytes};
    if (lseek(archive->layer_fd, 0, SEEK_SET) < 0)
        return error_set_errno(error, errno, "cannot rewind the temporary layer file");
    if (tar_writer_begin(archive->writer, &member, error) < 0 ||
        tar_writer_copy(archive->writer, archive->layer_fd, error) < 0)
        return -1;
    if (ftruncate(archive->layer_fd, 0) < 0 || lseek(archive->layer_fd, 0, SEEK_SET) < 0)
        return error_set_errno(error, errno, "cannot truncate a temporary file");
    return 0;
}

int image_archive_add_image(struct image_archive *archive, const json_t *config,
                            const json_t *layers, const char *const *names, size_t names_count,
                            char ret_id[static IMAGE_DIGEST_BYTES_MAX], struct error *error)
{
    json_t *descriptor = NULL;
    if (add_document(archive, config, "application/vnd.oci.image.config.v1+json", &descriptor,
                     error) < 0)
        return -1;
    snprintf(ret_id, IMAGE_DIGEST_BYTES_MAX, "%s",
             json_text(json_object_get(descriptor, "digest")));
    json_auto_t *manifest = json_pack("{s:i, s:s, s:o, s:O}", "schemaVersion", 2, "mediaType",
                                      "application/vnd.oci.image.manifest.v1+json", "config",
                                      descriptor, "layers", layers);
    int result = add_document(archive, manifest, "application/vnd.oci.image.manifest.v1+json",
                              &descriptor, error);
    if (result < 0)
        return -1;
    if (names_count == 0)
        json_array_append(archive->manifests, descriptor);
    for (size_t i = 0; i < names_count; i++) {
        json_t *named = json_copy(descriptor);
        json_object_set_new(named, "annotations",
                            json_pack("{s:s}", "io.containerd.image.name", names[i]));
        json_array_append_new(archive->manifests, named);
    }
    json_decref(descriptor);
    return 0;
}

int image_archive_finish(struct image_archive *archive, struct error *error)
{
    json_auto_t *index =
        json_pack("{s:i, s:O}", "schemaVersion", 2, "manifests", archive->manifests);
    MEM_AUTO char *text = json_dump_text(index, JSON_COMPACT);
    int result = tar_writer_add_text(archive->writer, "oci-layout",
                                     "{\"imageLayoutVersion\":\"1.0.0\"}", error);
    if (result == 0)
        result = tar_writer_add_text(archive->writer, "index.json", text, error);
    if (result == 0)
        result = tar_writer_finish(archive->writer, error);
    if (result == 0 && lseek(archive->fd, 0, SEEK_SET) < 0)
        result = error_set_errno(error, errno, "cannot write the image");
    return result;
}
