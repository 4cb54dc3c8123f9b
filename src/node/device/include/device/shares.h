/* Chooses devices for a pod. With time slicing, each device has several shares, as in NVIDIA's
 * device plugin (docs/adr/0121). Performs no I/O. */
#ifndef SHOAL_DEVICE_SHARES_H
#define SHOAL_DEVICE_SHARES_H

#include "device/device.h"

#define DEVICE_SHARES_MAX 64

struct device_share {
    const struct device *device;
    /* "KIND=DEVICE" for a whole device, or "KIND=DEVICE::N" for its share N. */
    const char *name;
};

/* Chooses up to `needed` shares, each from the device that has the fewest in use, and returns their
 * number. `shares` is the number per device, from 1 to DEVICE_SHARES_MAX. `held` lists the names in
 * use, which may date from another value of `shares`. The result is allocated in `arena`.
 * O(devices * (held + needed)). */
size_t device_choose(const struct device_kind *kind, uint32_t shares, const char *const *held,
                     size_t held_count, size_t needed, struct arena *arena,
                     struct device_share **ret_chosen);

#endif
