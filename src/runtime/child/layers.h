/* The layers of an image as overlayfs takes them: by descriptor, so that there is no limit of
 * option length, no escaping of ':' and ',', and no race after the check. */
#ifndef SHOAL_RUNTIME_LAYERS_H
#define SHOAL_RUNTIME_LAYERS_H

#include "base/buf.h"
#include "runtime/pod.h"
#include "step.h"

struct layers {
    int fds[RUNTIME_LAYERS_MAX];
    size_t count;
};

/* Opens `paths`, topmost first. `users_fd`: the user namespace whose ids they are to show; -1: the
 * node's. Then each gets a mount at the directory `place_fd`, because overlayfs takes none that
 * have no place (Linux 5.14); what is mounted there next covers them. 0, or -1 with `failure`. */
int layers_open(struct layers *ret_layers, const char *const *paths, size_t count, int users_fd,
                int place_fd, struct step_failure *failure);
/* Appends "lowerdir=...", for as long as they are open. */
void layers_name(const struct layers *layers, struct buf *options);
void layers_close(struct layers *layers);

#endif
