/* Passes image layers to overlayfs by descriptor. This keeps the options short, needs no escaping
 * of ':' and ',', and avoids races after the paths are checked. */
#ifndef SHOAL_RUNTIME_CHILD_LAYERS_H
#define SHOAL_RUNTIME_CHILD_LAYERS_H

#include "base/buf.h"
#include "runtime/pod.h"
#include "src/node/runtime/child/step.h"

struct layers {
    int fds[RUNTIME_LAYERS_MAX];
    size_t count;
};

/* Opens the layers in `paths`, topmost first. Unless `users_fd` is -1, each layer is ID-mapped to
 * that user namespace. It is then attached at `place_fd`, because overlayfs rejects detached mounts
 * (Linux 5.14); the next mount there hides the layers. Returns 0, or -1 and sets `failure`. */
int layers_open(struct layers *ret_layers, const char *const *paths, size_t count, int users_fd,
                int place_fd, struct step_failure *failure);
/* Appends the "lowerdir=..." option, which is valid while the layers are open. */
void layers_append_option(const struct layers *layers, struct buf *options);
void layers_close(struct layers *layers);

#endif
