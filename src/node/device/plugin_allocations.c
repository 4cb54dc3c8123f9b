/* Asks device plugins to prepare the devices of containers that are about to start. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/protobuf.h"
#include "src/node/device/internal.h"
#include "src/node/device/plugin_messages.h"
#include "src/node/device/plugins_internal.h"

#define ALLOCATION_RETRY_MS 5000

/* There is one for each kind and container that waits to start or to restart. */
struct plugin_allocation {
    LIST_ENTRY(plugin_allocation) in_plugins;
    struct device_plugins *plugins;
    struct arena arena; /* Backs the strings. */
    const char *pod_id, *resource, *path;
    size_t container_index;
    struct device_holder holder;
    struct buf devices; /* The encoded IDs. */
    bool needs_pre_start;
    struct grpc_connection *call; /* NULL once the plugin has finished. */
    struct buf response;
    struct error error;
    uint64_t ended_ms;
};

static void free_allocation(struct plugin_allocation *allocation)
{
    LIST_REMOVE(allocation, in_plugins);
    grpc_cancel(allocation->call);
    buf_fini(&allocation->devices);
    buf_fini(&allocation->response);
    arena_fini(&allocation->arena);
    mem_free(allocation);
}

/* Keeps the response to Allocate. That to PreStartContainer is empty. */
static void on_allocation_response(void *user, struct bytes message)
{
    struct plugin_allocation *allocation = user;
    if (allocation->response.size_bytes == 0)
        buf_append_bytes(&allocation->response, message);
}

static void on_allocation_call_done(void *user, const struct error *error);

static void call_plugin(struct plugin_allocation *allocation, const char *method,
                        const struct buf *request)
{
    allocation->call = grpc_call(allocation->plugins->loop,
                                 &(struct grpc_call_options){.path = allocation->path,
                                                             .method = method,
                                                             .request = bytes_of_buf(request),
                                                             .timeout_ms = PLUGIN_CALL_MS_MAX,
                                                             .user = allocation,
                                                             .on_message = on_allocation_response,
                                                             .on_done = on_allocation_call_done});
}

static void on_allocation_call_done(void *user, const struct error *error)
{
    struct plugin_allocation *allocation = user;
    const struct device_plugins *plugins = allocation->plugins;
    if (error == NULL && allocation->needs_pre_start) {
        allocation->needs_pre_start = false;
        call_plugin(allocation, PLUGIN_METHOD("PreStartContainer"), &allocation->devices);
        return;
    }
    allocation->call = NULL;
    allocation->error = error != NULL ? *error : ERROR_INIT;
    allocation->ended_ms = uv_now(plugins->loop);
    plugins->callbacks.on_allocation(plugins->callbacks.user);
}

static struct plugin_allocation *new_allocation(const struct plugin *plugin, const char *pod_id,
                                                size_t container_index)
{
    struct plugin_allocation *allocation = MEM_NEW(struct plugin_allocation);
    struct arena *arena = &allocation->arena;
    *allocation = (struct plugin_allocation){.plugins = plugin->plugins,
                                             .container_index = container_index,
                                             .devices = BUF_INIT,
                                             .response = BUF_INIT};
    arena_init(arena, SIZE_MAX);
    allocation->pod_id = device_copy_string(arena, pod_id);
    allocation->resource = device_copy_string(arena, plugin->resource);
    allocation->path = device_copy_string(arena, buf_text(&plugin->path));
    LIST_INSERT_HEAD(&plugin->plugins->allocations, allocation, in_plugins);
    return allocation;
}

static void begin_allocation(struct device_plugins *plugins, const struct device_request *request)
{
    const struct plugin *plugin = plugins->entries;
    buf_auto_t message = BUF_INIT;
    while (plugin->kind.name != request->kind->name)
        plugin++;
    struct plugin_allocation *allocation =
        new_allocation(plugin, request->pod_id, request->container_index);
    const char **names = arena_alloc(&allocation->arena, request->count, sizeof(*names));
    for (size_t i = 0; i < request->count; i++)
        names[i] = device_copy_string(&allocation->arena, request->shares[i].name);
    allocation->holder = (struct device_holder){.names = names, .names_count = request->count};
    allocation->needs_pre_start = plugin->needs_pre_start;
    plugin_write_devices(request->shares, request->count, &allocation->devices);
    model_protobuf_put_bytes(1, bytes_of_buf(&allocation->devices), &message);
    call_plugin(allocation, PLUGIN_METHOD("Allocate"), &message);
}

/* Returns the container's allocation, unless it is due to be retried. */
static struct plugin_allocation *find_allocation(struct device_plugins *plugins, const char *pod_id,
                                                 size_t container_index, const char *resource)
{
    struct plugin_allocation *found;
    LIST_FOREACH (found, &plugins->allocations, in_plugins)
        if (string_equal(found->pod_id, pod_id) && found->container_index == container_index &&
            string_equal(found->resource, resource))
            break;
    if (found == NULL || found->error.code == ERROR_NONE ||
        uv_now(plugins->loop) - found->ended_ms < ALLOCATION_RETRY_MS)
        return found;
    free_allocation(found);
    return NULL;
}

/* Returns the container's allocation. If that is for other devices than the requested ones, frees
 * it instead. */
static struct plugin_allocation *current_allocation(struct device_plugins *plugins,
                                                    const struct device_request *request)
{
    struct plugin_allocation *found =
        find_allocation(plugins, request->pod_id, request->container_index, request->kind->name);
    bool is_current = found != NULL && found->holder.names_count == request->count;
    for (size_t i = 0; i < request->count && is_current; i++)
        is_current = string_equal(found->holder.names[i], request->shares[i].name);
    if (found != NULL && !is_current)
        free_allocation(found);
    return is_current ? found : NULL;
}

static int fail_allocation(const struct plugin_allocation *allocation, struct error *error)
{
    return error_set(error, ERROR_UNAVAILABLE, "the device plugin of %s has failed: %s",
                     allocation->resource, allocation->error.message);
}

/* Fails if neither the plugin nor another source has the files of a GPU or a MIG slice. The
 * container would start without it. */
static int check_nvidia_files(const struct device_request *request,
                              const struct device_edits *edits, struct error *error)
{
    const char *id = request->shares[0].device->name;
    if (edits->nodes_count > 0 || !string_has_prefix(request->kind->name, NVIDIA_VENDOR) ||
        !(string_has_prefix(id, "GPU-") || string_has_prefix(id, "MIG-")))
        return 0;
    return error_set(error, ERROR_UNAVAILABLE,
                     "the device files of %s are unknown; run `nvidia-ctk cdi generate "
                     "--device-name-strategy=uuid --output=/run/cdi/nvidia.yaml` on the node",
                     id);
}

int device_plugins_allocate(struct device_plugins *plugins, const struct device_table *table,
                            const struct device_request *request, struct arena *arena,
                            struct device_edits *edits, struct error *error)
{
    struct plugin_allocation *allocation = current_allocation(plugins, request);
    if (allocation == NULL)
        begin_allocation(plugins, request);
    if (allocation == NULL || allocation->call != NULL)
        return 0;
    if (allocation->error.code != ERROR_NONE ||
        plugin_read_allocation(bytes_of_buf(&allocation->response), table, arena, edits,
                               &allocation->error) < 0)
        return fail_allocation(allocation, error);
    return check_nvidia_files(request, edits, error) < 0 ? -1 : 1;
}

/* Returns NULL if the holder has no device of the plugin. The call reserves nothing. */
static struct plugin_allocation *begin_pre_start(const struct plugin *plugin, const char *pod_id,
                                                 size_t container_index,
                                                 const struct device_holder *holder)
{
    buf_auto_t ids = BUF_INIT;
    for (size_t i = 0; i < plugin->kind.count; i++) {
        buf_auto_t name = BUF_INIT;
        buf_printf(&name, "%s=%s", plugin->resource, plugin->kind.items[i].name);
        if (device_holder_overlaps(holder, buf_text(&name)))
            model_protobuf_put_bytes(1, bytes_of_string(plugin->kind.items[i].name), &ids);
    }
    if (ids.size_bytes == 0)
        return NULL;
    struct plugin_allocation *allocation = new_allocation(plugin, pod_id, container_index);
    call_plugin(allocation, PLUGIN_METHOD("PreStartContainer"), &ids);
    return allocation;
}

int device_plugins_pre_start(struct device_plugins *plugins, const char *pod_id,
                             size_t container_index, const struct device_holder *holder,
                             struct error *error)
{
    struct plugin_allocation *calls[DEVICE_KINDS_MAX];
    size_t count = 0;
    for (size_t i = 0; plugins != NULL && i < DEVICE_KINDS_MAX; i++) {
        const struct plugin *plugin = &plugins->entries[i];
        if (!plugin->needs_pre_start)
            continue;
        struct plugin_allocation *found =
            find_allocation(plugins, pod_id, container_index, plugin->resource);
        if (found == NULL &&
            (found = begin_pre_start(plugin, pod_id, container_index, holder)) == NULL)
            continue;
        if (found->call != NULL)
            return error_set(error, ERROR_UNAVAILABLE, "waiting for the device plugin of %s",
                             plugin->resource);
        if (found->error.code != ERROR_NONE)
            return fail_allocation(found, error);
        calls[count++] = found;
    }
    while (count > 0)
        free_allocation(calls[--count]);
    return 0;
}

void device_plugins_each_reservation(const struct device_plugins *plugins, const char *pod_id,
                                     void (*visit)(void *user, struct device_holder holder),
                                     void *user)
{
    const struct plugin_allocation *allocation;
    if (plugins == NULL)
        return;
    LIST_FOREACH (allocation, &plugins->allocations, in_plugins)
        if (!string_equal(allocation->pod_id, pod_id))
            visit(user, allocation->holder);
}

void device_plugins_release(struct device_plugins *plugins, const char *pod_id)
{
    struct plugin_allocation *next = plugins != NULL ? LIST_FIRST(&plugins->allocations) : NULL;
    while (next != NULL) {
        struct plugin_allocation *allocation = next;
        next = LIST_NEXT(allocation, in_plugins);
        if (string_equal(allocation->pod_id, pod_id))
            free_allocation(allocation);
    }
}

void plugin_allocations_free(struct device_plugins *plugins)
{
    while (!LIST_EMPTY(&plugins->allocations))
        free_allocation(LIST_FIRST(&plugins->allocations));
}
