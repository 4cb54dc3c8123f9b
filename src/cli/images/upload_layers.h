/* Divides the files of an upload among layers, so that a change affects few bytes. */
#ifndef SHOAL_CLI_IMAGES_UPLOAD_LAYERS_H
#define SHOAL_CLI_IMAGES_UPLOAD_LAYERS_H

#include "src/cli/images/upload.h"
#include "tar/writer.h"

#define UPLOAD_LAYERS_MAX 120 /* A pod can mount 128. */

struct upload_entry {
    char *path; /* In the image. */
    uint32_t mode;
    uint64_t size_bytes;
    size_t layer;
};

struct upload_files {
    const struct upload_request *request;
    bool is_directory;
    struct upload_entry *entries; /* Sorted by path. The only directories are the empty ones. */
    size_t count, capacity;
    uint64_t size_bytes;
    bool has_layer[UPLOAD_LAYERS_MAX];
};

/* `files->request` must be set. Call upload_files_fini() even after a failure. */
int upload_files_list(struct upload_files *files, struct error *error);
void upload_files_fini(struct upload_files *files);
/* Writes a layer as a tar archive, without owners or times. */
int upload_files_pack(const struct upload_files *files, size_t layer, tar_sink_fn *sink, void *user,
                      struct error *error);

#endif
