/* Mounts image volumes in the pod's mount namespace, so that they disappear with its last
 * process. */
#include <errno.h>
#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "layers.h"
#include "runtime/root.h"
#include "setup.h"

#define OPTIONS_BYTES 4095 /* mount(2) accepts at most one page of options. */

/* As in Kubernetes (KEP 4639), programs in the volume are executable but setuid is ignored. */
#define FLAGS (MS_RDONLY | MS_NOSUID | MS_NODEV)

/* Mounts the layers as a read-only overlay. overlayfs needs at least two layers, so `empty_fd` is
 * added below a single one. */
static int mount_layers(const struct launch_image *image, const struct layers *layers, int empty_fd,
                        struct step_failure *failure)
{
    char path[FD_PATH_BYTES_MAX];
    struct buf options;
    buf_init(&options, OPTIONS_BYTES);
    layers_append_option(layers, &options);
    if (layers->count == 1)
        buf_printf(&options, ":%s", fd_path(empty_fd, path));
    int result = 0;
    if (options.overflowed)
        result = step_fail(failure, STEP_VOLUME, E2BIG, "cannot mount an image with %zu layers",
                           layers->count);
    else if (mount("overlay", image->target, "overlay", FLAGS, buf_text(&options)) < 0)
        result =
            step_fail(failure, STEP_VOLUME, errno, "cannot mount an image with %zu layers at %s",
                      layers->count, image->target);
    buf_fini(&options);
    return result;
}

static int mount_image(const struct launch_image *image, int empty_fd, int users_fd,
                       struct step_failure *failure)
{
    struct layers layers;
    if (mkdir(image->target, 0755) < 0 && errno != EEXIST)
        return step_fail(failure, STEP_VOLUME, errno, "%s", image->target);
    int place_fd = open(image->target, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (place_fd < 0)
        return step_fail(failure, STEP_VOLUME, errno, "%s", image->target);
    int result =
        layers_open(&layers, image->layers, image->layers_count, users_fd, place_fd, failure);
    if (result == 0) {
        result = mount_layers(image, &layers, empty_fd, failure);
        layers_close(&layers);
    }
    (void)close(place_fd);
    return result;
}

int setup_images(const struct launch_pod *launch, int users_fd, struct step_failure *failure)
{
    int result = 0;
    if (launch->images_count == 0)
        return 0;
    int empty_fd = open(launch->empty_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (empty_fd < 0)
        return step_fail(failure, STEP_VOLUME, errno, "%s", launch->empty_dir);
    for (size_t i = 0; i < launch->images_count && result == 0; i++)
        result = mount_image(&launch->images[i], empty_fd, users_fd, failure);
    (void)close(empty_fd);
    return result;
}
