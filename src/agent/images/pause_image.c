#include "src/agent/images/pause_image.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/architecture.h"
#include "base/text.h"
#include "image/archive.h"
#include "image/store.h"
#include "model/pod/build_pod.h"
#include "os/file.h"
#include "runtime/join.h"
#include "src/agent/agent_internal.h"

static int write_files(int dir_fd, struct error *error)
{
    const struct bytes program = runtime_pause_program();
    fd_auto_t fd = openat(dir_fd, "pause", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0755);
    bool written = fd >= 0 && fd_write_all(fd, program.data, program.size_bytes) == 0 &&
                   fchmod(fd, 0755) == 0 && fchmod(dir_fd, 0755) == 0;
    return written ? 0 : error_set_errno(error, errno, "cannot create " MODEL_BUILD_IMAGE);
}

static int add_image(struct image_archive *archive, const char *directory, struct error *error)
{
    static const char *const name = MODEL_BUILD_IMAGE;
    struct image_created_layer layer;
    char id[IMAGE_DIGEST_BYTES_MAX];
    if (image_archive_add_layer(archive, directory, &layer, error) < 0)
        return -1;
    json_auto_t *config =
        json_pack("{s:s, s:s, s:{s:s, s:[s], s:[s]}, s:{s:s, s:[s]}}", "os", "linux",
                  "architecture", ARCHITECTURE, "config", "User", "65534:65534", "Env", "PATH=/",
                  "Cmd", "pause", "rootfs", "type", "layers", "diff_ids", layer.diff_id);
    json_auto_t *layers = json_pack("[{s:s, s:s, s:I}]", "mediaType", IMAGE_CREATED_LAYER_TYPE,
                                    "digest", layer.digest, "size", (json_int_t)layer.size_bytes);
    int result = image_archive_add_image(archive, config, layers, &name, 1, id, error);
    return result < 0 ? -1 : image_archive_finish(archive, error);
}

int pause_image_create(struct agent *agent, struct error *error)
{
    char directory[PATH_MAX];
    struct image_archive archive = {.writer = NULL};
    struct image_load_result loaded = {.references = {.items = NULL}};
    /* The store empties this directory when it is opened. */
    TEXT_FORMAT(directory, "%s/images/tmp/pause-XXXXXX", agent->options->data_dir);
    if (mkdtemp(directory) == NULL)
        return error_set_errno(error, errno, "%s", directory);
    int dir_fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool created = write_files(dir_fd, error) == 0 &&
                   image_archive_open(&archive, dir_fd, error) == 0 &&
                   add_image(&archive, directory, error) == 0 &&
                   image_store_load_fd(agent->image_store, archive.fd, NULL, &loaded, error) == 0;
    image_load_result_fini(&loaded);
    image_archive_close(&archive);
    (void)unlinkat(dir_fd, "pause", 0);
    fd_close(dir_fd);
    (void)rmdir(directory);
    return created ? 0 : -1;
}
