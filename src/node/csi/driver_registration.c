/* Registers drivers as the kubelet's plugin watcher does. A driver's registrar creates a socket in
 * the registration directory, and removes it when it exits. */
#include <dirent.h>
#include <string.h>
#include <sys/stat.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/node/csi/csi_internal.h"
#include "src/node/csi/messages.h"
#include "src/node/csi/records.h"

#define PLUGINS_MAX          64
#define REGISTRATION_MS_MAX  30000 /* For each call. NodeGetInfo may query a cloud's API. */
#define REGISTRATION_SERVICE "/pluginregistration.Registration/"

static const struct {
    const char *method;
    bool is_for_driver; /* Otherwise it is for the registrar. */
    int (*read)(struct bytes message, json_t *driver, struct error *error);
} registration_steps[CSI_PLUGIN_DONE] = {
    [CSI_PLUGIN_GET_INFO] = {REGISTRATION_SERVICE "GetInfo", false, csi_read_plugin_info},
    [CSI_PLUGIN_GET_NODE] = {CSI_NODE_SERVICE "NodeGetInfo", true, csi_read_node_info},
    [CSI_PLUGIN_GET_CAPABILITIES] = {CSI_NODE_SERVICE "NodeGetCapabilities", true,
                                     csi_read_capabilities},
    [CSI_PLUGIN_NOTIFY] = {REGISTRATION_SERVICE "NotifyRegistrationStatus", false, NULL},
};

/* ---- Registering */

/* The driver may be a new process, so its volumes need not wait any longer. */
static void end_backoffs(struct csi *csi)
{
    struct csi_volume *volume;
    struct csi_mount *mount;
    LIST_FOREACH (volume, &csi->volumes, in_csi) {
        volume->retry.at_ms = volume->retry.pause_ms = 0;
        LIST_FOREACH (mount, &volume->mounts, in_volume)
            mount->retry.at_ms = mount->retry.pause_ms = 0;
    }
}

static int accept_response(struct csi_plugin *plugin, struct error *error)
{
    const struct csi_options *options = &plugin->csi->options;
    if (registration_steps[plugin->step].read(bytes_of_buf(&plugin->response), plugin->driver,
                                              error) < 0)
        return -1;
    if (plugin->step != CSI_PLUGIN_GET_CAPABILITIES)
        return 0;
    if (options->on_register(options->user, plugin->driver, error) < 0)
        return -1;
    plugin->is_registered = true;
    csi_retry_note(plugin->csi, &plugin->retry, NULL);
    end_backoffs(plugin->csi);
    return 0;
}

static void on_registration_response(void *user, struct bytes message)
{
    struct csi_plugin *plugin = user;
    buf_clear(&plugin->response);
    buf_append_bytes(&plugin->response, message);
}

static void call_plugin(struct csi_plugin *plugin);

/* After a failure, the registrar gets the reason, which it logs before it exits. */
static void on_registration_step(void *user, const struct error *failure)
{
    struct csi_plugin *plugin = user;
    struct error error = failure != NULL ? *failure : ERROR_INIT;
    plugin->call = NULL;
    if (plugin->step == CSI_PLUGIN_NOTIFY) {
        plugin->step = plugin->is_registered ? CSI_PLUGIN_DONE : CSI_PLUGIN_GET_INFO;
        if (!plugin->is_registered && csi_retry_is_due(plugin->csi, &plugin->retry))
            csi_note_change(plugin->csi);
        return;
    }
    if (failure == NULL && accept_response(plugin, &error) == 0) {
        plugin->step++;
    } else {
        error_prefix(&error, "cannot register %s: %s", plugin->socket,
                     strrchr(registration_steps[plugin->step].method, '/') + 1);
        csi_retry_note(plugin->csi, &plugin->retry, &error);
        if (failure != NULL && plugin->step == CSI_PLUGIN_GET_INFO)
            return; /* The registrar is not listening yet, or it was killed. */
        plugin->step = CSI_PLUGIN_NOTIFY;
    }
    call_plugin(plugin);
}

static void call_plugin(struct csi_plugin *plugin)
{
    buf_auto_t request = BUF_INIT;
    if (plugin->step == CSI_PLUGIN_NOTIFY)
        csi_write_registration_status(&plugin->retry.error, &request);
    buf_clear(&plugin->response);
    plugin->call =
        grpc_call(plugin->csi->options.loop,
                  &(struct grpc_call_options){.path = registration_steps[plugin->step].is_for_driver
                                                          ? field_text(plugin->driver, "endpoint")
                                                          : plugin->socket,
                                              .method = registration_steps[plugin->step].method,
                                              .request = bytes_of_buf(&request),
                                              .timeout_ms = REGISTRATION_MS_MAX,
                                              .user = plugin,
                                              .on_message = on_registration_response,
                                              .on_done = on_registration_step});
}

/* ---- The directory */

static void free_plugin(struct csi_plugin *plugin)
{
    LIST_REMOVE(plugin, in_csi);
    csi_note_change(plugin->csi);
    grpc_cancel(plugin->call);
    buf_fini(&plugin->response);
    json_decref(plugin->driver);
    mem_free(plugin->socket);
    mem_free(plugin);
}

static void note_socket(struct csi *csi, const char *path, struct timespec created)
{
    struct csi_plugin *plugin;
    size_t count = 0;
    LIST_FOREACH (plugin, &csi->plugins, in_csi) {
        count++;
        if (string_equal(plugin->socket, path) && plugin->created.tv_sec == created.tv_sec &&
            plugin->created.tv_nsec == created.tv_nsec) {
            plugin->is_listed = true;
            return;
        }
    }
    if (count >= PLUGINS_MAX)
        return;
    plugin = MEM_NEW(struct csi_plugin);
    *plugin = (struct csi_plugin){.csi = csi,
                                  .socket = mem_strdup(path),
                                  .created = created,
                                  .is_listed = true,
                                  .response = BUF_INIT,
                                  .driver = json_pack("{s:s}", "endpoint", path)};
    LIST_INSERT_HEAD(&csi->plugins, plugin, in_csi);
}

static void scan_registry(struct csi *csi)
{
    struct csi_plugin *plugin, *next;
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/" CSI_REGISTRY_NAME, csi->options.dir);
    DIR *listing = opendir(buf_text(&path));
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        struct stat status;
        buf_clear(&path);
        buf_printf(&path, "%s/" CSI_REGISTRY_NAME "/%s", csi->options.dir, entry->d_name);
        if (entry->d_name[0] != '.' && lstat(buf_text(&path), &status) == 0 &&
            S_ISSOCK(status.st_mode))
            note_socket(csi, buf_text(&path), status.st_mtim);
    }
    closedir(listing);
    LIST_FOREACH_SAFE(plugin, &csi->plugins, in_csi, next)
    if (plugin->is_listed)
        plugin->is_listed = false;
    else
        free_plugin(plugin);
}

void csi_drivers_advance(struct csi *csi)
{
    struct csi_plugin *plugin;
    if (csi->needs_scan)
        scan_registry(csi);
    csi->needs_scan = false;
    LIST_FOREACH (plugin, &csi->plugins, in_csi)
        if (plugin->step == CSI_PLUGIN_GET_INFO && plugin->call == NULL &&
            csi_retry_is_due(csi, &plugin->retry))
            call_plugin(plugin);
}

void csi_drivers_free(struct csi *csi)
{
    while (!LIST_EMPTY(&csi->plugins))
        free_plugin(LIST_FIRST(&csi->plugins));
}

const json_t *csi_driver_find(const struct csi *csi, const char *name, struct error *error)
{
    const struct csi_plugin *plugin;
    LIST_FOREACH (plugin, &csi->plugins, in_csi)
        if (plugin->is_registered && string_equal(field_text(plugin->driver, "name"), name))
            return plugin->driver;
    error_set(error, ERROR_NOT_FOUND,
              "CSI driver %s is not registered on this node; check the driver's pod", name);
    return NULL;
}

json_t *csi_list_drivers(const struct csi *csi)
{
    json_t *drivers = json_array();
    const struct csi_plugin *plugin;
    LIST_FOREACH (plugin, &csi->plugins, in_csi)
        if (csi_driver_find(csi, field_text(plugin->driver, "name"), &ERROR_INIT) == plugin->driver)
            json_array_append(drivers, plugin->driver);
    return drivers;
}
