/* The state that plugins.c and plugin_allocations.c share. */
#ifndef SHOAL_DEVICE_PLUGINS_INTERNAL_H
#define SHOAL_DEVICE_PLUGINS_INTERNAL_H

#include <bsd/sys/queue.h>

#include "device/plugins.h"
#include "grpc/socket.h"

#define NVIDIA_VENDOR "nvidia.com/"

#define PLUGIN_METHOD(name) "/v1beta1.DevicePlugin/" name
/* The kubelet's limit for PreStartContainer. It has none for the other calls. */
#define PLUGIN_CALL_MS_MAX 30000

/* The plugin of one resource. An entry without a name is free. */
struct plugin {
    struct device_plugins *plugins;
    char resource[DEVICE_KIND_CHARS_MAX + 1];
    struct buf path; /* Of its socket. */
    struct grpc_connection
        *call;        /* Reads its options, and then its devices. NULL once it is lost. */
    uint64_t lost_ms; /* When `call` ended, in event loop time. */
    bool needs_pre_start;
    struct arena *arena; /* Backs the devices of `kind`. */
    struct device_kind kind;
};

struct device_plugins {
    uv_loop_t *loop;
    char *dir;
    struct device_plugins_callbacks callbacks;
    struct grpc_server *server;
    uv_timer_t timer; /* Forgets the plugins that were lost long ago. */
    struct plugin entries[DEVICE_KINDS_MAX];
    LIST_HEAD(, plugin_allocation) allocations;
};

/* ---- plugin_allocations.c */
void plugin_allocations_free(struct device_plugins *plugins);

#endif
