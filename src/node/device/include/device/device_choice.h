/* Chooses devices for a pod. With time slicing, each device has several shares, as in NVIDIA's
 * device plugin (docs/adr/0121). Performs no I/O. */
#ifndef SHOAL_DEVICE_DEVICE_CHOICE_H
#define SHOAL_DEVICE_DEVICE_CHOICE_H

#include "device/device.h"

#define DEVICE_SHARES_MAX 64

struct device_share {
    const struct device *device;
    /* "KIND=DEVICE" for a whole device, or "KIND=DEVICE::N" for its share N. */
    const char *name;
};

/* What one container was given. The names may date from another number of shares, and from another
 * source that named the devices differently. The device files then show which ones it has. */
struct device_holder {
    const char *const *names;
    size_t names_count;
    const struct runtime_device *nodes;
    size_t nodes_count;
};

/* Chooses up to `needed` shares of offered devices, each from the device that has the fewest in
 * use, and returns their number. None overlaps with a holder's. `shares` is the number per device,
 * from 1 to DEVICE_SHARES_MAX. The result is allocated in `arena`. */
size_t device_choose(const struct device_kind *kind, uint32_t shares,
                     const struct device_holder *holders, size_t holders_count, size_t needed,
                     struct arena *arena, struct device_share **ret_chosen);

/* Chooses the share for a pod on a shared card (docs/adr/0321): the one that other holders of
 * `card` have, or else a free one. Its name is "KIND=DEVICE::N::CARD-POD". Returns 1, or 0 if there
 * is none. */
size_t device_choose_shared(const struct device_kind *kind, uint32_t shares,
                            const struct device_holder *holders, size_t holders_count,
                            uint64_t card, const char *pod_id, struct arena *arena,
                            struct device_share **ret_chosen);

/* Returns the length of a share's name without its card and pod. */
size_t device_share_shown_chars(const char *name);

/* Returns true if the holder has the share `name`, a part of it, or the device that contains it. */
bool device_holder_overlaps(const struct device_holder *holder, const char *name);

/* Adds the edits that a container needs for `shares`, which are of `kind`. */
void device_shares_edits(const struct device_kind *kind, const struct device_share *shares,
                         size_t count, struct arena *arena, struct device_edits *edits);

#endif
