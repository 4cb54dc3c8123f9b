/* The table of devices by kind, and the explanation of why some are unavailable. */
#include <stdarg.h>
#include <string.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/text.h"
#include "src/node/device/internal.h"

const char *device_format(struct device_table *table, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    return device_copy_string(&table->arena, buf_text(&text));
}

struct device_kind *device_kind_add(struct device_table *table, const char *name,
                                    enum device_source source)
{
    for (size_t i = 0; i < table->kinds_count; i++)
        if (table->kinds[i].source == source && string_equal(table->kinds[i].name, name))
            return &table->kinds[i];
    if (table->kinds_count == DEVICE_KINDS_MAX)
        return NULL;
    struct device_kind *kind = &table->kinds[table->kinds_count++];
    *kind = (struct device_kind){.name = device_copy_string(&table->arena, name), .source = source};
    return kind;
}

const struct device *device_find(const struct device_kind *kind, const char *name)
{
    for (size_t i = 0; i < kind->count; i++)
        if (string_equal(kind->items[i].name, name))
            return &kind->items[i];
    return NULL;
}

struct device *device_add(struct device_table *table, struct device_kind *kind, const char *name)
{
    ASSERT(kind->count < DEVICE_ITEMS_MAX && device_find(kind, name) == NULL);
    struct device device = {.name = device_copy_string(&table->arena, name)};
    device.listed_name = device.name;
    DEVICE_APPEND(&table->arena, kind->items, kind->count, device);
    return &kind->items[kind->count - 1];
}

bool device_is_mig_slice(const struct device *device)
{
    for (size_t i = 0; i < device->edits.nodes_count; i++)
        if (string_has_prefix(device->edits.nodes[i].path, "/dev/nvidia-caps/"))
            return true;
    return false;
}

bool device_is_gpu_file(const char *path)
{
    return string_has_prefix(path, "/dev/nvidia") && is_digit(path[strlen("/dev/nvidia")]);
}

size_t device_kind_offered_count(const struct device_kind *kind)
{
    size_t count = 0;
    for (size_t i = 0; i < kind->count; i++)
        count += device_is_offered(&kind->items[i]);
    return count;
}

void device_table_fini(struct device_table *table)
{
    table->kinds_count = table->gpus_count = 0;
    buf_fini(&table->problems);
    arena_fini(&table->arena);
}

const struct device_kind *device_table_get(const struct device_table *table, const char *name)
{
    const struct device_kind *found = NULL;
    for (const struct device_kind *kind = table->kinds; kind < table->kinds + table->kinds_count;
         kind++)
        if (string_equal(kind->name, name) && (found == NULL || kind->source > found->source))
            found = kind;
    return found;
}

/* Counts the devices from index `from` to before `to` that have `problem`. */
static size_t count_affected(const struct device_kind *kind, size_t from, size_t to,
                             const char *problem)
{
    size_t count = 0;
    for (size_t i = from; i < to; i++)
        count += !kind->items[i].is_alias && kind->items[i].problem != NULL &&
                 string_equal(kind->items[i].problem, problem);
    return count;
}

static void explain_kind(const struct device_kind *kind, struct buf *out)
{
    for (size_t i = 0; i < kind->count; i++) {
        const struct device *device = &kind->items[i];
        if (device->is_alias || device->problem == NULL ||
            count_affected(kind, 0, i, device->problem) > 0)
            continue;
        const size_t count = count_affected(kind, i, kind->count, device->problem);
        if (count == 1)
            buf_printf(out, "%s %s is unavailable: %s\n", kind->name, device->name,
                       device->problem);
        else
            buf_printf(out, "%zu %s are unavailable: %s\n", count, kind->name, device->problem);
    }
}

void device_table_explain(const struct device_table *table, struct buf *out)
{
    for (size_t i = 0; i < table->kinds_count; i++)
        if (device_table_get(table, table->kinds[i].name) == &table->kinds[i])
            explain_kind(&table->kinds[i], out);
    buf_append_text(out, buf_text(&table->problems));
}
