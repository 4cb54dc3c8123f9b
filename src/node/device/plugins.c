/* Registers device plugins, and follows their devices. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/device/internal.h"
#include "src/node/device/plugin_messages.h"
#include "src/node/device/plugins_internal.h"

#define REGISTRATION_SOCKET "kubelet.sock"
/* Lists the resources, one on each line. Without it, discovery would offer a plugin's devices under
 * other names between the agent's start and the plugin's return. */
#define RESOURCES_FILE "shoal-resources"
/* As in the kubelet, a resource whose plugin has been gone for this long is removed. */
#define LOST_MS_MAX   300000
#define LOST_CHECK_MS 10000

static const char *path_in(const char *dir, const char *name, struct buf *path)
{
    buf_clear(path);
    buf_printf(path, "%s/%s", dir, name);
    return buf_text(path);
}

/* ---- Resources */

/* The file need not survive a crash of the host, because no pod does. */
static void save_resources(const struct device_plugins *plugins)
{
    buf_auto_t path = BUF_INIT;
    buf_auto_t lines = BUF_INIT;
    for (size_t i = 0; i < DEVICE_KINDS_MAX; i++)
        if (plugins->entries[i].resource[0] != '\0')
            buf_printf(&lines, "%s\n", plugins->entries[i].resource);
    fd_auto_t fd = open(path_in(plugins->dir, RESOURCES_FILE, &path),
                        O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    if (fd >= 0)
        (void)fd_write_all(fd, lines.data, lines.size_bytes);
}

/* Finds or adds the entry. Returns NULL if all are in use. */
static struct plugin *plugin_for(struct device_plugins *plugins, const char *resource)
{
    struct plugin *unused = NULL;
    for (struct plugin *at = plugins->entries; at < plugins->entries + DEVICE_KINDS_MAX; at++) {
        if (string_equal(at->resource, resource))
            return at;
        unused = unused == NULL && at->resource[0] == '\0' ? at : unused;
    }
    if (unused != NULL) {
        *unused =
            (struct plugin){.plugins = plugins,
                            .path = BUF_INIT,
                            .lost_ms = uv_now(plugins->loop),
                            .kind = {.name = unused->resource, .source = DEVICE_SOURCE_PLUGIN}};
        TEXT_COPY(unused->resource, resource);
    }
    return unused;
}

static void load_resources(struct device_plugins *plugins)
{
    char lines[DEVICE_KINDS_MAX * (DEVICE_KIND_CHARS_MAX + 1) + 1];
    buf_auto_t path = BUF_INIT;
    if (file_read_string(AT_FDCWD, path_in(plugins->dir, RESOURCES_FILE, &path), lines,
                         sizeof(lines)) <= 0)
        return;
    TOKENS_FOREACH (name, lines, "\n")
        if (plugin_is_resource_name(name))
            (void)plugin_for(plugins, name);
}

static struct arena *new_plugin_arena(void)
{
    struct arena *arena = MEM_NEW(struct arena);
    arena_init(arena, SIZE_MAX); /* The size of messages is limited. */
    return arena;
}

static void free_plugin_arena(struct arena *arena)
{
    if (arena != NULL)
        arena_fini(arena);
    mem_free(arena);
}

static void plugin_fini(struct plugin *plugin)
{
    grpc_cancel(plugin->call);
    buf_fini(&plugin->path);
    free_plugin_arena(plugin->arena);
    *plugin = (struct plugin){.call = NULL};
}

/* ---- Following a plugin */

/* Takes ownership of `arena`. The published devices stay valid until the callback has returned. */
static void replace_devices(struct plugin *plugin, struct arena *arena, struct device *items,
                            size_t count)
{
    struct arena *old = plugin->arena;
    plugin->arena = arena;
    plugin->kind.items = items;
    plugin->kind.count = count;
    plugin->plugins->callbacks.on_devices(plugin->plugins->callbacks.user);
    free_plugin_arena(old);
}

/* Keeps the devices, so that the node can say why they are unavailable. */
static void on_plugin_lost(void *user, const struct error *error)
{
    struct plugin *plugin = user;
    struct arena *arena = new_plugin_arena();
    struct device *items = arena_alloc(arena, plugin->kind.count + 1, sizeof(*items));
    const size_t count = plugin->kind.count > 0 ? plugin->kind.count : 1;
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "the device plugin has stopped (%s); see its log",
               error != NULL ? error->message : "it ended its list");
    const char *problem = device_copy_string(arena, buf_text(&text));
    for (size_t i = 0; i < count; i++) {
        const char *name = i < plugin->kind.count ? plugin->kind.items[i].name : "device";
        items[i] = (struct device){.name = device_copy_string(arena, name), .problem = problem};
    }
    plugin->call = NULL;
    plugin->lost_ms = uv_now(plugin->plugins->loop);
    replace_devices(plugin, arena, items, count);
}

static void on_device_list(void *user, struct bytes message)
{
    struct plugin *plugin = user;
    struct arena *arena = new_plugin_arena();
    struct device_kind kind = {.items = NULL};
    struct error error = ERROR_INIT;
    if (plugin_read_devices(message, arena, &kind, &error) == 0) {
        replace_devices(plugin, arena, kind.items, kind.count);
        return;
    }
    free_plugin_arena(arena);
    grpc_cancel(plugin->call);
    on_plugin_lost(plugin, &error);
}

static void on_options(void *user, struct bytes message)
{
    struct plugin *plugin = user;
    plugin->needs_pre_start = plugin_read_options(message);
}

static void on_options_done(void *user, const struct error *error)
{
    struct plugin *plugin = user;
    if (error != NULL)
        on_plugin_lost(plugin, error);
    else
        plugin->call =
            grpc_call(plugin->plugins->loop,
                      &(struct grpc_call_options){.path = buf_text(&plugin->path),
                                                  .method = PLUGIN_METHOD("ListAndWatch"),
                                                  .user = plugin,
                                                  .on_message = on_device_list,
                                                  .on_done = on_plugin_lost});
}

/* A new plugin for a resource replaces the old one, as in an update of its DaemonSet. */
static int on_register(void *user, const char *method, struct bytes request, struct buf *response,
                       struct error *error)
{
    struct device_plugins *plugins = user;
    struct plugin_registration registration;
    struct plugin *plugin = NULL;
    struct arena arena;
    if (!string_equal(method, "/v1beta1.Registration/Register"))
        return error_set(error, ERROR_UNSUPPORTED, "unknown method");
    arena_init(&arena, SIZE_MAX);
    if (plugin_read_registration(request, &arena, &registration, error) == 0 &&
        (plugin = plugin_for(plugins, registration.resource)) == NULL)
        error_set(error, ERROR_LIMIT, "a node can have at most %d resources", DEVICE_KINDS_MAX);
    if (plugin != NULL) {
        save_resources(plugins);
        grpc_cancel(plugin->call);
        plugin->call = grpc_call(
            plugins->loop, &(struct grpc_call_options){
                               .path = path_in(plugins->dir, registration.endpoint, &plugin->path),
                               .method = PLUGIN_METHOD("GetDevicePluginOptions"),
                               .timeout_ms = PLUGIN_CALL_MS_MAX,
                               .user = plugin,
                               .on_message = on_options,
                               .on_done = on_options_done});
    }
    arena_fini(&arena);
    return plugin != NULL ? 0 : -1;
}

static void on_lost_check(uv_timer_t *timer)
{
    struct device_plugins *plugins = timer->data;
    for (struct plugin *at = plugins->entries; at < plugins->entries + DEVICE_KINDS_MAX; at++) {
        if (at->resource[0] == '\0' || at->call != NULL ||
            uv_now(plugins->loop) - at->lost_ms < LOST_MS_MAX)
            continue;
        at->kind.name = NULL; /* No longer published. */
        replace_devices(at, NULL, NULL, 0);
        plugin_fini(at);
        save_resources(plugins);
    }
}

/* ---- Publishing */

/* Finds the device for a UUID. A CDI file may name a GPU only by its index. */
static const struct device *find_by_uuid(const struct device_table *table, const char *uuid)
{
    const struct device_kind *kind = device_table_get(table, NVIDIA_VENDOR "gpu");
    const struct device *named = kind != NULL ? device_find(kind, uuid) : NULL;
    if (kind == NULL || named != NULL)
        return named;
    for (size_t i = 0; i < table->gpus_count; i++)
        for (size_t j = 0; j < kind->count && string_equal(table->gpus[i].uuid, uuid); j++) {
            const struct device *device = &kind->items[j];
            if (!device->is_alias && !device_is_mig_slice(device) &&
                device_nodes_contain(device->edits.nodes, device->edits.nodes_count,
                                     &table->gpus[i].node))
                return device;
        }
    return NULL;
}

/* NVIDIA's plugin names a GPU or a MIG slice by its UUID, followed by "::N" if it is shared, and
 * leaves the device files and libraries to NVIDIA's container runtime. Shoal has them from its
 * other sources, which also know whether they work. */
static void link_nvidia_device(const struct device_table *table, struct device *device)
{
    static const struct device none = {.name = NULL};
    const char *separator = strstr(device->name, "::");
    MEM_AUTO char *uuid =
        mem_strndup(device->name,
                    separator != NULL ? (size_t)(separator - device->name) : strlen(device->name));
    const struct device *linked = find_by_uuid(table, uuid);
    linked = linked != NULL ? linked : &none;
    device->common = linked->common;
    device->edits = linked->edits;
    device->follows_link = device->follows_link || device->problem == NULL;
    if (device->follows_link)
        device->problem = linked->problem;
}

void device_plugins_publish(struct device_plugins *plugins, struct device_table *table)
{
    while (table->kinds_count > 0 &&
           table->kinds[table->kinds_count - 1].source == DEVICE_SOURCE_PLUGIN)
        table->kinds_count--;
    for (size_t i = 0; plugins != NULL && i < DEVICE_KINDS_MAX; i++) {
        const struct plugin *plugin = &plugins->entries[i];
        for (size_t j = 0;
             j < plugin->kind.count && string_has_prefix(plugin->resource, NVIDIA_VENDOR); j++)
            link_nvidia_device(table, &plugin->kind.items[j]);
    }
    for (size_t i = 0; plugins != NULL && i < DEVICE_KINDS_MAX; i++)
        if (plugins->entries[i].kind.name != NULL && table->kinds_count < DEVICE_KINDS_MAX)
            table->kinds[table->kinds_count++] = plugins->entries[i].kind;
}

/* ---- The directory */

static int remove_sockets(const char *dir, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    if (grpc_is_served(path_in(dir, REGISTRATION_SOCKET, &path)))
        return error_set(error, ERROR_EXISTS, "a kubelet or another agent serves %s",
                         buf_text(&path));
    DIR *listing = opendir(dir);
    if (listing == NULL)
        return error_set_errno(error, errno, "cannot open %s", dir);
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        struct stat status;
        if (fstatat(dirfd(listing), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISSOCK(status.st_mode))
            (void)unlinkat(dirfd(listing), entry->d_name, 0);
    }
    closedir(listing);
    return 0;
}

static char *parent_of(const char *dir)
{
    return mem_strndup(dir, (size_t)(strrchr(dir, '/') - dir));
}

void device_plugins_purge(const char *dir)
{
    buf_auto_t path = BUF_INIT;
    MEM_AUTO char *parent = parent_of(dir);
    if (remove_sockets(dir, &ERROR_INIT) < 0)
        return;
    (void)unlink(path_in(dir, RESOURCES_FILE, &path));
    (void)rmdir(dir);
    (void)rmdir(parent);
}

int device_plugins_open(uv_loop_t *loop, const char *dir,
                        const struct device_plugins_callbacks *callbacks,
                        struct device_plugins **ret_plugins, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    MEM_AUTO char *parent = parent_of(dir);
    struct device_plugins *plugins = MEM_NEW(struct device_plugins);
    (void)mkdir(parent, 0755);
    (void)mkdir(dir, 0750);
    if (remove_sockets(dir, error) < 0 ||
        grpc_server_open(loop, path_in(dir, REGISTRATION_SOCKET, &path), on_register, plugins,
                         &plugins->server, error) < 0) {
        mem_free(plugins);
        return -1;
    }
    plugins->loop = loop;
    plugins->dir = mem_strdup(dir);
    plugins->callbacks = *callbacks;
    load_resources(plugins);
    ASSERT(uv_timer_init(loop, &plugins->timer) == 0);
    plugins->timer.data = plugins;
    uv_timer_start(&plugins->timer, on_lost_check, LOST_CHECK_MS, LOST_CHECK_MS);
    *ret_plugins = plugins;
    return 0;
}

static void on_plugins_closed(uv_handle_t *timer)
{
    mem_free(timer->data);
}

void device_plugins_close(struct device_plugins *plugins)
{
    if (plugins == NULL)
        return;
    grpc_server_close(plugins->server);
    plugin_allocations_free(plugins);
    for (size_t i = 0; i < DEVICE_KINDS_MAX; i++)
        plugin_fini(&plugins->entries[i]);
    mem_free(plugins->dir);
    uv_close((uv_handle_t *)&plugins->timer, on_plugins_closed);
}
