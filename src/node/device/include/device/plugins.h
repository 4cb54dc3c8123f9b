/* The kubelet's side of the device plugin API, version v1beta1 (docs/adr/0204). It runs on the
 * event loop, and its callbacks never run from inside a call. */
#ifndef SHOAL_DEVICE_PLUGINS_H
#define SHOAL_DEVICE_PLUGINS_H

#include <uv.h>

#include "base/error.h"
#include "device/device_choice.h"

/* Plugins have this path built in. */
#define DEVICE_PLUGINS_DIR "/var/lib/kubelet/device-plugins"

struct device_plugins;

struct device_plugins_callbacks {
    void *user;
    /* The devices have changed. It must call `device_plugins_publish` for the table in use. */
    void (*on_devices)(void *user);
    void (*on_allocation)(
        void *user); /* A call of `device_plugins_allocate` need not wait any longer. */
};

/* Serves registrations in `dir`, and removes the other sockets there, which makes plugins register
 * again. Until they do, their resources have no devices. Fails with ERROR_EXISTS if a kubelet or
 * another agent uses the directory. */
int device_plugins_open(uv_loop_t *loop, const char *dir,
                        const struct device_plugins_callbacks *callbacks,
                        struct device_plugins **ret_plugins, struct error *error);
/* Published kinds become invalid. Accepts NULL. */
void device_plugins_close(struct device_plugins *plugins);
/* Removes what `device_plugins_open` has created, unless a process still uses it. */
void device_plugins_purge(const char *dir);

/* Replaces the table's kinds of the source DEVICE_SOURCE_PLUGIN. They are valid until
 * `on_devices` has returned, and in only one table at a time. `plugins` may be NULL. */
void device_plugins_publish(struct device_plugins *plugins, struct device_table *table);

/* The devices of one kind that one container is to get. */
struct device_request {
    const char *pod_id;
    size_t container_index;
    const struct device_kind *kind;
    const struct device_share *shares;
    size_t count;
};
/* Reserves the devices, and asks their plugin to prepare them. Returns 0 while that lasts. Once it
 * is done, the same request returns 1 and adds the plugin's edits. A failure is returned for some
 * seconds, and then the plugin is asked again. */
int device_plugins_allocate(struct device_plugins *plugins, const struct device_table *table,
                            const struct device_request *request, struct arena *arena,
                            struct device_edits *edits, struct error *error);
/* Calls PreStartContainer for a container that is to restart with the devices of `holder`, if their
 * plugins ask for that. Fails with ERROR_UNAVAILABLE until all have succeeded, so repeat the call.
 * After a success, the next call begins again. `plugins` may be NULL. */
int device_plugins_pre_start(struct device_plugins *plugins, const char *pod_id,
                             size_t container_index, const struct device_holder *holder,
                             struct error *error);
/* Visits the reservations of all pods but `pod_id`. They are valid until the next change. `plugins`
 * may be NULL. */
void device_plugins_each_reservation(const struct device_plugins *plugins, const char *pod_id,
                                     void (*visit)(void *user, struct device_holder holder),
                                     void *user);
/* Ends the reservations of a pod that has started or is gone. `plugins` may be NULL. */
void device_plugins_release(struct device_plugins *plugins, const char *pod_id);

#endif
