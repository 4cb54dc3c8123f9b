/* Advertises this node's GPUs and other devices (device/device.h) and allocates them to pods. The
 * runtime stores each pod's devices with the pod, so there is no second record to keep
 * consistent. */
#ifndef SHOAL_AGENT_PODSPEC_DEVICES_H
#define SHOAL_AGENT_PODSPEC_DEVICES_H

#include "device/device.h"
#include "podspec/podspec.h"
#include "runtime/runtime.h"
#include "wire/wire.h"

#define DEVICES_WAIT_REASON "DevicesInUse"

struct agent;
struct pulls_wait;

struct devices {
    struct device_table table;
    struct wire_device_count counts[DEVICE_KINDS_MAX]; /* Derived from `table`. */
    uint32_t shares[DEVICE_KINDS_MAX]; /* For each kind, how many pods may use one device. */
};

/* Discovers and logs the devices. Call it before creating the core. */
void devices_open(struct agent *agent);
void devices_close(struct agent *agent);
/* Adds the devices to the node's capacity. The result is valid until the next scan. */
void devices_advertise(const struct agent *agent, struct wire_resources *capacity);

/* Allocates free devices to the pod's containers, and fills in `podspec->grants`. A pod holds its
 * devices while it is active (runtime/active_pods.h). If too few are free, fails with
 * ERROR_UNAVAILABLE. If a holder is terminating, also sets the reason in `wait` to
 * DEVICES_WAIT_REASON, which does not move the pod to another node. */
int devices_grant(struct agent *agent, struct podspec *podspec, struct pulls_wait *wait,
                  struct error *error);
/* Looks for devices again. Returns true if they have changed. */
bool devices_rescan(struct agent *agent);

#endif
