/* Reads Container Device Interface specs. Each JSON or YAML file lists devices of one kind. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/yaml_reader.h"
#include "os/file.h"
#include "src/node/device/internal.h"

#define FILE_BYTES_MAX ((size_t)1 << 20)
#define FILES_MAX      64
#define NAME_CHARS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:"

/* ---- Aliases */

/* Returns true if `part` has device files, and `whole` has all of them. */
static bool has_nodes_of(const struct device *whole, const struct device *part)
{
    for (size_t i = 0; i < part->edits.nodes_count; i++)
        if (!device_nodes_contain(whole->edits.nodes, whole->edits.nodes_count,
                                  &part->edits.nodes[i]))
            return false;
    return part->edits.nodes_count > 0;
}

static bool has_same_variables(const struct device_edits *a, const struct device_edits *b)
{
    bool same = a->variables_count == b->variables_count;
    for (size_t i = 0; i < a->variables_count && same; i++)
        same = string_equal(a->variables[i].name, b->variables[i].name) &&
               string_equal(a->variables[i].value, b->variables[i].value);
    return same;
}

/* Vendors list a device by its index and by its UUID. In one file, the longer name is the stable
 * one. Otherwise the file that was read first wins. */
static bool is_second_name(const struct device *device, const struct device *other)
{
    const size_t chars = strlen(device->name), other_chars = strlen(other->name);
    return has_nodes_of(device, other) && has_nodes_of(other, device) &&
           has_same_variables(&device->edits, &other->edits) &&
           (device->common == other->common && chars != other_chars ? chars < other_chars
                                                                    : other < device);
}

/* Returns true if `device` is a whole GPU, and `other` is one of its MIG slices. */
static bool is_parent(const struct device *device, const struct device *other)
{
    return !device_is_mig_slice(device) && device_is_mig_slice(other) &&
           device_nodes_contain(device->edits.nodes, device->edits.nodes_count,
                                &other->edits.nodes[0]);
}

static bool is_group(const struct device *device, const struct device *other)
{
    return has_nodes_of(device, other) && !has_nodes_of(other, device);
}

/* Marks the names that would hand out the same hardware again. */
static void mark_aliases(struct device_kind *kind)
{
    static bool (*const rules[])(const struct device *,
                                 const struct device *) = {is_second_name, is_parent, is_group};
    const struct device *end = kind->items + kind->count;
    for (size_t i = 0; i < ARRAY_LENGTH(rules); i++)
        for (struct device *device = kind->items; device < end; device++)
            for (const struct device *other = kind->items; other < end && !device->is_alias;
                 other++)
                device->is_alias = !other->is_alias && rules[i](device, other);
    /* On WSL 2, "all" is the only name of the GPU. */
    if (kind->count == 1)
        kind->items[0].is_alias = false;
}

/* ---- Health */

static const struct device_gpu *gpu_at(const struct device_table *table, const char *path)
{
    for (size_t i = 0; i < table->gpus_count; i++)
        if (table->gpus[i].is_present && string_equal(table->gpus[i].node.path, path))
            return &table->gpus[i];
    return NULL;
}

/* Returns why a device's NVIDIA GPU cannot work, or NULL. A spec is a snapshot, and since it was
 * generated, GPUs may have failed or have been renumbered. */
static const char *check_gpu(struct device_table *table, const struct device *device,
                             const char *file)
{
    for (size_t i = 0; i < device->edits.nodes_count && table->gpus_count > 0; i++) {
        const char *path = device->edits.nodes[i].path;
        if (!device_is_gpu_file(path))
            continue;
        const struct device_gpu *gpu = gpu_at(table, path);
        if (gpu == NULL)
            return device_format(table, "the driver has no %s; see `dmesg`, or generate %s again",
                                 path, file);
        if (gpu->problem != NULL)
            return gpu->problem;
        if ((string_has_prefix(device->name, "GPU-") && gpu->uuid[0] != '\0' &&
             !string_equal(gpu->uuid, device->name)) ||
            (gpu->has_mig && !device_is_mig_slice(device)))
            return device_format(table, "%s is outdated; generate it again", file);
    }
    return NULL;
}

/* ---- Files */

/* Returns what is wrong with the edits, or NULL. */
static const char *load_edits(struct device_table *table, struct device_edits *edits,
                              const char *root, const char *file, const json_t *parent)
{
    struct error error = ERROR_INIT;
    const json_t *json = json_object_get(parent, "containerEdits");
    return cdi_add_edits(&table->arena, edits, root, json, &error) == 0
               ? NULL
               : device_format(table, "%s: %s", file, error.message);
}

static int add_devices(struct device_table *table, const char *root, const char *file,
                       const json_t *json, struct error *error)
{
    const char *name = field_text(json, "kind");
    if (strchr(name, '/') == NULL || strlen(name) > DEVICE_KIND_CHARS_MAX ||
        name[strspn(name, NAME_CHARS "/")] != '\0')
        return error_set(error, ERROR_INVALID, "invalid kind \"%s\": expected VENDOR/CLASS", name);
    struct device_kind *kind = device_kind_add(table, name, DEVICE_SOURCE_CDI);
    if (kind == NULL)
        return error_set(error, ERROR_LIMIT, "this node has more than %d kinds of devices",
                         DEVICE_KINDS_MAX);
    struct device_edits *common = arena_alloc(&table->arena, 1, sizeof(*common));
    const char *common_problem = load_edits(table, common, root, file, json);
    JSON_ARRAY_FOREACH (item, json_object_get(json, "devices")) {
        name = field_text(item, "name");
        if (name[0] == '\0' || name[strspn(name, NAME_CHARS)] != '\0')
            return error_set(error, ERROR_INVALID, "invalid device name \"%s\"", name);
        if (device_find(kind, name) != NULL)
            continue;
        if (kind->count == DEVICE_ITEMS_MAX)
            return error_set(error, ERROR_LIMIT, "only the first %d devices of a kind are used",
                             DEVICE_ITEMS_MAX);
        struct device *device = device_add(table, kind, name);
        const char *own_problem = load_edits(table, &device->edits, root, file, item);
        device->common = common;
        device->is_alias = string_equal(name, "all");
        device->problem = common_problem != NULL ? common_problem
                          : own_problem != NULL  ? own_problem
                                                 : check_gpu(table, device, file);
        device->is_outdated = common_problem != NULL || own_problem != NULL;
    }
    return 0;
}

static int load_cdi_file(struct device_table *table, const char *root, const char *path,
                         struct error *error)
{
    struct model_limits limits = MODEL_LIMITS_DEFAULT;
    struct model_documents documents = {.items = NULL};
    buf_auto_t text = BUF_INIT;
    /* A FIFO must not block the scan. */
    int result = file_read(AT_FDCWD, path, O_NONBLOCK, FILE_BYTES_MAX, &text, error);
    if (result == 0)
        result =
            model_documents_parse(buf_text(&text), text.size_bytes, &limits, &documents, error);
    for (size_t i = 0; i < documents.count && result == 0; i++)
        result = add_devices(table, root, path, documents.items[i].json, error);
    model_documents_fini(&documents);
    return result;
}

static int is_spec(const struct dirent *entry)
{
    const char *end = strrchr(entry->d_name, '.');
    return entry->d_name[0] != '.' && end != NULL &&
           STRING_IS_ONE_OF(end, ".json", ".yaml", ".yml");
}

void device_find_cdi(struct device_table *table, const char *root)
{
    /* Generated specs in /run/cdi take precedence over static ones in /etc/cdi (SPEC.md). */
    static const char *const dirs[] = {"/run/cdi", "/etc/cdi"};
    char path[DEVICE_PATH_BYTES_MAX];
    for (size_t i = 0; i < ARRAY_LENGTH(dirs); i++) {
        MEM_AUTO struct dirent **entries = NULL;
        TEXT_FORMAT(path, "%s%s", root, dirs[i]);
        int count = scandir(path, &entries, is_spec, alphasort);
        for (int j = 0; j < count; j++) {
            struct error error = ERROR_INIT;
            TEXT_FORMAT(path, "%s%s/%s", root, dirs[i], entries[j]->d_name);
            if (j < FILES_MAX && load_cdi_file(table, root, path, &error) < 0)
                buf_printf(&table->problems, "%s: %s\n", path, error.message);
            if (j == FILES_MAX)
                buf_printf(&table->problems, "%s%s: only the first %d files are read\n", root,
                           dirs[i], FILES_MAX);
            free(entries[j]);
        }
    }
    for (size_t i = 0; i < table->kinds_count; i++)
        if (table->kinds[i].source == DEVICE_SOURCE_CDI)
            mark_aliases(&table->kinds[i]);
}
