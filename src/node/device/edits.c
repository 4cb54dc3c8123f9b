/* Builds and merges the edits that give a container a device: device files, other files, variables,
 * hooks and groups. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/architecture.h"
#include "base/text.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/node/device/internal.h"

const char *device_copy_string(struct arena *arena, const char *text)
{
    return (const char *)arena_copy(arena, text, strlen(text)).data;
}

void *device_grow(struct arena *arena, void *items, size_t count, size_t item_bytes)
{
    if ((count & (count - 1)) != 0)
        return items;
    void *larger = arena_alloc(arena, count > 0 ? 2 * count : 1, item_bytes);
    return count > 0 ? memcpy(larger, items, count * item_bytes) : larger;
}

/* Stores `value` at index `at` of a list, which is its count to append. */
#define EDITS_PUT(arena, edits, list, at, value)                                                   \
    do {                                                                                           \
        if ((at) < (edits)->list##_count)                                                          \
            (edits)->list[at] = (value);                                                           \
        else if ((at) < DEVICE_EDITS_MAX)                                                          \
            DEVICE_APPEND(arena, (edits)->list, (edits)->list##_count, value);                     \
        else                                                                                       \
            (edits)->overflowed = true;                                                            \
    } while (0)

static struct runtime_env copy_variable(struct arena *arena, struct runtime_env variable)
{
    return (struct runtime_env){.name = device_copy_string(arena, variable.name),
                                .value = device_copy_string(arena, variable.value)};
}

void device_edits_node(struct arena *arena, struct device_edits *edits, struct runtime_device node)
{
    size_t at = 0;
    while (at < edits->nodes_count && !string_equal(edits->nodes[at].path, node.path))
        at++;
    node.path = device_copy_string(arena, node.path);
    EDITS_PUT(arena, edits, nodes, at, node);
}

void device_edits_file(struct arena *arena, struct device_edits *edits, struct runtime_file file)
{
    size_t at = 0;
    while (at < edits->files_count && !string_equal(edits->files[at].target, file.target))
        at++;
    file.source = device_copy_string(arena, file.source);
    file.target = device_copy_string(arena, file.target);
    EDITS_PUT(arena, edits, files, at, file);
}

void device_edits_variable(struct arena *arena, struct device_edits *edits,
                           struct runtime_env variable)
{
    size_t at = 0;
    while (at < edits->variables_count && !string_equal(edits->variables[at].name, variable.name))
        at++;
    EDITS_PUT(arena, edits, variables, at, copy_variable(arena, variable));
}

void device_edits_hook(struct arena *arena, struct device_edits *edits, struct runtime_hook hook)
{
    const size_t at = edits->hooks_count;
    const char **args = arena_alloc(arena, hook.args_count + 1, sizeof(*args));
    struct runtime_env *env = arena_alloc(arena, hook.env_count + 1, sizeof(*env));
    for (size_t i = 0; i < hook.args_count; i++)
        args[i] = device_copy_string(arena, hook.args[i]);
    for (size_t i = 0; i < hook.env_count; i++)
        env[i] = copy_variable(arena, hook.env[i]);
    hook.path = device_copy_string(arena, hook.path);
    hook.args = args;
    hook.env = env;
    EDITS_PUT(arena, edits, hooks, at, hook);
}

void device_edits_group(struct arena *arena, struct device_edits *edits, uint32_t gid)
{
    size_t at = 0;
    while (at < edits->groups_count && edits->groups[at] != gid)
        at++;
    EDITS_PUT(arena, edits, groups, at, gid);
}

void device_edits_merge(struct arena *arena, struct device_edits *edits,
                        const struct device_edits *more)
{
    for (size_t i = 0; i < more->nodes_count; i++)
        device_edits_node(arena, edits, more->nodes[i]);
    for (size_t i = 0; i < more->files_count; i++)
        device_edits_file(arena, edits, more->files[i]);
    for (size_t i = 0; i < more->variables_count; i++)
        device_edits_variable(arena, edits, more->variables[i]);
    for (size_t i = 0; i < more->hooks_count; i++)
        device_edits_hook(arena, edits, more->hooks[i]);
    for (size_t i = 0; i < more->groups_count; i++)
        device_edits_group(arena, edits, more->groups[i]);
    edits->overflowed = edits->overflowed || more->overflowed;
}

bool device_nodes_contain(const struct runtime_device *nodes, size_t count,
                          const struct runtime_device *node)
{
    for (size_t i = 0; i < count; i++)
        if (nodes[i].block == node->block && nodes[i].major == node->major &&
            nodes[i].minor == node->minor)
            return true;
    return false;
}

const char *device_library_dir(const char *const *layers, size_t count)
{
    struct stat status;
    for (size_t i = 0; i < count; i++) {
        fd_auto_t layer_fd = open(layers[i], O_PATH | O_DIRECTORY | O_CLOEXEC);
        fd_auto_t fd = layer_fd >= 0 ? root_open(layer_fd, ARCHITECTURE_LIBRARIES, false) : -1;
        if (fd >= 0 && fstat(fd, &status) == 0 && S_ISDIR(status.st_mode))
            return ARCHITECTURE_LIBRARIES;
    }
    return "/usr/lib64";
}
