/*
 * GPUs and other devices of this machine (device/device.h): how many this node offers, and which of
 * them each pod gets. What a pod has is kept with it by the runtime, so there is no second record
 * that could differ from it.
 */
#ifndef SHOAL_LOOP_DEVICES_H
#define SHOAL_LOOP_DEVICES_H

#include "device/device.h"
#include "podspec.h"
#include "runtime/runtime.h"
#include "wire/wire.h"

struct agent;

struct devices {
    struct device_table table;
    struct wire_device_count counts[DEVICE_KINDS_MAX]; /* of `table` */
};

/* Before the brain: says in the log what was found. */
void devices_open(struct agent *agent);
void devices_close(struct agent *agent);
/* Devices may come and go while the agent runs: looks again, and tells the brain of a change. */
void devices_look_again(struct agent *agent);
/* Puts them into what the node can carry; valid until the next look. */
void devices_offer(const struct agent *agent, struct wire_resources *capacity);

/* Chooses devices for all containers of the pod, none that another pod of `runtime` has, and fills
 * podspec->grants. ERROR_UNAVAILABLE: not enough are free. */
int devices_grant(const struct devices *devices, struct runtime *runtime, struct podspec *podspec,
                  struct error *error);

#endif
