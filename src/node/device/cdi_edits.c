/* Reads the "containerEdits" of a CDI spec. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/array.h"
#include "base/integer.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/node/device/internal.h"

struct cdi_reader {
    struct arena *arena;
    struct device_edits *edits;
    const char *root;
    struct error *error;
};

static uint32_t number_of(const json_t *value, uint32_t otherwise)
{
    json_int_t number = json_integer_value(value);
    return json_is_integer(value) && number >= 0 && number <= UINT32_MAX ? (uint32_t)number
                                                                         : otherwise;
}

/* Unless the spec gives the type and the numbers, they are those of the host's device file. Major
 * numbers can change with every boot, so the host is right if the two disagree. */
static int read_node(const struct cdi_reader *reader, const json_t *json)
{
    const char *host = field_text(json, "hostPath"), *type = field_text(json, "type");
    const char *permissions = field_text(json, "permissions");
    struct runtime_device node = {
        .path = field_text(json, "path"),
        .block = type[0] == 'b',
        .major = number_of(field_at(json, "major"), 0),
        .minor = number_of(field_at(json, "minor"), 0),
        .mode = number_of(field_at(json, "fileMode"), DEVICE_PERMISSIONS) & 0777,
        .uid = number_of(field_at(json, "uid"), 0),
        .gid = number_of(field_at(json, "gid"), 0),
        .read_only = permissions[0] != '\0' && strchr(permissions, 'w') == NULL,
    };
    if (!string_has_prefix(node.path, "/dev/") || !podrules_is_mount_path(node.path))
        return error_set(reader->error, ERROR_INVALID, "device file \"%s\" is not under /dev",
                         node.path);
    if (type[0] == '\0' || node.major == 0) {
        char path[DEVICE_PATH_BYTES_MAX];
        struct stat status;
        TEXT_FORMAT(path, "%s%s", reader->root, host[0] != '\0' ? host : node.path);
        if (stat(path, &status) < 0 || !(S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode)))
            return error_set(reader->error, ERROR_INVALID,
                             "%s does not exist or is not a device file", path);
        node.block = S_ISBLK(status.st_mode);
        node.major = major(status.st_rdev);
        node.minor = minor(status.st_rdev);
    }
    device_edits_node(reader->arena, reader->edits, node);
    return 0;
}

static int read_mount(const struct cdi_reader *reader, const json_t *json)
{
    char path[DEVICE_PATH_BYTES_MAX], found[PATH_MAX];
    const char *source = field_text(json, "hostPath");
    struct runtime_file file = {
        .source = found, .target = field_text(json, "containerPath"), .writable = true};
    if (!podrules_is_path(source) || !podrules_is_mount_path(file.target))
        return error_set(reader->error, ERROR_INVALID,
                         "cannot mount \"%s\" on \"%s\": invalid path", source, file.target);
    TEXT_FORMAT(path, "%s%s", reader->root, source);
    if (realpath(path, found) == NULL)
        return error_set(reader->error, ERROR_INVALID, "%s does not exist", path);
    JSON_ARRAY_FOREACH (option, field_at(json, "options"))
        file.writable = file.writable && !string_equal(json_text(option), "ro");
    device_edits_file(reader->arena, reader->edits, file);
    return 0;
}

static int read_variable(const struct cdi_reader *reader, const json_t *json)
{
    const char *text = json_text(json), *equals = strchr(text, '=');
    if (equals == NULL || equals == text)
        return error_set(reader->error, ERROR_INVALID,
                         "invalid variable \"%s\": expected NAME=VALUE", text);
    const struct bytes name = arena_copy(reader->arena, text, (size_t)(equals - text));
    device_edits_variable(reader->arena, reader->edits,
                          (struct runtime_env){(const char *)name.data, equals + 1});
    return 0;
}

static int read_hook(const struct cdi_reader *reader, const json_t *json)
{
    char path[DEVICE_PATH_BYTES_MAX];
    const char *args[RUNTIME_HOOK_STRINGS_MAX], *name = field_text(json, "hookName");
    struct device_edits own = {.nodes = NULL};
    struct runtime_hook hook = {
        .path = field_text(json, "path"),
        .args = args,
        .timeout_ms = saturate_u32(number_of(field_at(json, "timeout"), 0) * UINT64_C(1000))};
    while (hook.stage < RUNTIME_HOOK_STAGES_COUNT &&
           !string_equal(runtime_hook_stage_name(hook.stage), name))
        hook.stage++;
    if (hook.stage == RUNTIME_HOOK_STAGES_COUNT || !podrules_is_path(hook.path))
        return error_set(reader->error, ERROR_INVALID, "invalid hook \"%s\" with path \"%s\"", name,
                         hook.path);
    TEXT_FORMAT(path, "%s%s", reader->root, hook.path);
    if (hook.stage != RUNTIME_HOOK_START_CONTAINER && access(path, X_OK) < 0)
        return error_set_errno(reader->error, errno, "cannot run the hook %s", path);
    if (json_array_size(field_at(json, "args")) > RUNTIME_HOOK_STRINGS_MAX ||
        json_array_size(field_at(json, "env")) > RUNTIME_HOOK_STRINGS_MAX)
        return error_set(reader->error, ERROR_LIMIT,
                         "a hook has more than %d arguments or variables",
                         RUNTIME_HOOK_STRINGS_MAX);
    JSON_ARRAY_FOREACH (item, field_at(json, "args"))
        args[hook.args_count++] = json_text(item);
    JSON_ARRAY_FOREACH (item, field_at(json, "env")) {
        if (read_variable(&(struct cdi_reader){reader->arena, &own, "", reader->error}, item) < 0)
            return -1;
    }
    hook.env = own.variables;
    hook.env_count = own.variables_count;
    device_edits_hook(reader->arena, reader->edits, hook);
    return 0;
}

static int read_group(const struct cdi_reader *reader, const json_t *json)
{
    if (number_of(json, 0) != 0) /* The specification ignores 0. */
        device_edits_group(reader->arena, reader->edits, number_of(json, 0));
    return 0;
}

int cdi_add_edits(struct arena *arena, struct device_edits *edits, const char *root,
                  const json_t *json, struct error *error)
{
    static const struct {
        const char *key;
        int (*read)(const struct cdi_reader *reader, const json_t *item);
    } lists[] = {{"deviceNodes", read_node},
                 {"mounts", read_mount},
                 {"env", read_variable},
                 {"hooks", read_hook},
                 {"additionalGids", read_group}};
    const struct cdi_reader reader = {arena, edits, root, error};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        JSON_ARRAY_FOREACH (item, json_object_get(json, lists[i].key)) {
            if (lists[i].read(&reader, item) < 0)
                return -1;
        }
    if (json_object_size(json_object_get(json, "intelRdt")) > 0 ||
        json_array_size(json_object_get(json, "netDevices")) > 0)
        return error_set(error, ERROR_UNSUPPORTED, "intelRdt and netDevices are not supported");
    if (edits->overflowed)
        return error_set(error, ERROR_LIMIT, "a list in containerEdits has more than %d entries",
                         DEVICE_EDITS_MAX);
    return 0;
}
