/* Mounts the layers of an image volume. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/node/runtime/child/layers.h"
#include "src/node/runtime/volumes/driver.h"

#define OPTIONS_BYTES 4095 /* mount(2) accepts at most one page of options. */

/* As in Kubernetes (KEP 4639), programs in the volume are executable but setuid is ignored. */
#define FLAGS (MS_RDONLY | MS_NOSUID | MS_NODEV)

/* Mounts the layers as a read-only overlay. overlayfs needs at least two layers, so `empty_fd` is
 * added below a single one. */
static int mount_layers(const char *target, const struct layers *layers, int empty_fd,
                        struct step_failure *failure)
{
    char path[FD_PATH_BYTES_MAX];
    buf_auto_t options = {.limit_bytes = OPTIONS_BYTES};
    layers_append_option(layers, &options);
    if (layers->count == 1)
        buf_printf(&options, ":%s", fd_path(empty_fd, path));
    int result = 0;
    if (options.overflowed)
        result = step_fail(failure, STEP_VOLUME, E2BIG, "cannot mount an image with %zu layers",
                           layers->count);
    else if (mount("overlay", target, "overlay", FLAGS, buf_text(&options)) < 0)
        result = step_fail(failure, STEP_VOLUME, errno,
                           "cannot mount an image with %zu layers at %s", layers->count, target);
    return result;
}

int volume_mount_image(const struct volume_mount *request, struct step_failure *failure)
{
    const struct runtime_volume *volume = request->volume;
    const char *target = request->target, *empty_dir = request->launch->empty_dir;
    struct layers layers;
    if (mkdir(target, 0755) < 0 && errno != EEXIST)
        return step_fail(failure, STEP_VOLUME, errno, "%s", target);
    fd_auto_t place_fd = open(target, O_PATH | O_DIRECTORY | O_CLOEXEC);
    fd_auto_t empty_fd = place_fd >= 0 ? open(empty_dir, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
    int result = empty_fd < 0 ? step_fail(failure, STEP_VOLUME, errno, "%s",
                                          place_fd < 0 ? target : empty_dir)
                              : layers_open(&layers, volume->layers, volume->layers_count,
                                            request->users_fd, place_fd, failure);
    if (result == 0) {
        result = mount_layers(target, &layers, empty_fd, failure);
        layers_close(&layers);
    }
    return result;
}
