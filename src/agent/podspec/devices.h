/* Advertises this node's GPUs and other devices (device/device.h) and allocates them to pods.
 *
 * The runtime owns the allocations: it stores each pod's devices with the pod, and they are held
 * while the pod is active (runtime/active_pods.h). There is no second record to keep consistent. */
#ifndef SHOAL_AGENT_PODSPEC_DEVICES_H
#define SHOAL_AGENT_PODSPEC_DEVICES_H

#include "device/device.h"
#include "runtime/runtime.h"
#include "src/agent/podspec/podspec.h"
#include "wire/wire.h"

#define DEVICES_WAIT_REASON "DevicesInUse"

struct agent;
struct device_plugins_callbacks;
struct pulls_wait;

/* Discovers and logs the devices. Call it before creating the core. */
void devices_open(struct agent *agent);
void devices_close(struct agent *agent);
int devices_open_plugins(struct agent *agent, const struct device_plugins_callbacks *callbacks,
                         struct error *error);
void devices_close_plugins(struct agent *agent);
const struct device_table *devices_inventory(const struct agent *agent);
/* Takes ownership of `table` as the new inventory, unless it is NULL, and adds the current devices
 * of plugins. Returns true if the capacity or the problems have changed, which it logs, or if pods
 * have waited for this check of the GPUs. */
bool devices_replace(struct agent *agent, const struct device_table *table);
/* Adds the devices to the node's capacity. The result is valid until the inventory is replaced. */
void devices_advertise(const struct agent *agent, struct wire_resources *capacity);
/* Returns a new map of the labels that describe the GPUs (device/gpu_labels.h). */
json_t *devices_labels(const struct agent *agent, const json_t *previous);

/* Chooses free devices for the pod's containers, and fills in `podspec->grants`. This reserves
 * nothing, so the pod must go to the runtime before the event loop continues. If too few are free,
 * fails with ERROR_UNAVAILABLE. If a holder is terminating, also sets the reason in `wait` to
 * DEVICES_WAIT_REASON, which does not move the pod to another node.
 *
 * The devices of a plugin are the exception. They stay reserved until `devices_release`, and the
 * call fails with the reason "ContainerCreating" until the plugin has prepared them. */
int devices_grant(struct agent *agent, const uint8_t pod_uid[static 16], struct podspec *podspec,
                  struct pulls_wait *wait, struct error *error);
/* The runtime's `prepare_devices`. `user` is the agent. */
int devices_prepare_restart(void *user, const struct runtime_pod *pod, size_t container_index,
                            struct error *error);
/* Call it when the pod has gone to the runtime, or is dropped. */
void devices_release(struct agent *agent, const uint8_t pod_uid[static 16]);
/* Asserts that no active pod holds a device of `pod`. Call it just before the pod is started. */
void devices_assert_free(const struct agent *agent, const struct runtime_pod *pod);

#endif
