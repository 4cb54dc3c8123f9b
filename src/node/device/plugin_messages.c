/* Encodes and decodes the messages of plugins. */
#include "src/node/device/plugin_messages.h"

#include <limits.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/protobuf.h"
#include "model/encoding/protobuf_wire.h"
#include "model/object/status_register.h"
#include "src/node/device/internal.h"

#define API_VERSION           "v1beta1"
#define DEVICE_ID_CHARS_MAX   128
#define CDI_ANNOTATION_PREFIX "cdi.k8s.io/"
#define PLUGIN_FIELDS_COUNT   3

/* The fields of a ContainerAllocateResponse. */
enum {
    ALLOCATED_ENV = 1,
    ALLOCATED_MOUNT,
    ALLOCATED_DEVICE,
    ALLOCATED_ANNOTATION,
    ALLOCATED_CDI_DEVICE
};

/* All small messages have only strings and flags among their first fields. Element N - 1 is field
 * N, and is "" or false if that is absent. */
struct plugin_fields {
    const char *strings[PLUGIN_FIELDS_COUNT];
    bool flags[PLUGIN_FIELDS_COUNT];
};

static int fail_malformed(struct error *error)
{
    return error_set(error, ERROR_INVALID, "malformed message");
}

/* Only the first `strings_count` fields are read as strings. */
static int read_fields(struct bytes message, size_t strings_count, struct arena *arena,
                       struct plugin_fields *ret_fields, struct error *error)
{
    struct protobuf_record record;
    *ret_fields = (struct plugin_fields){.strings = {"", "", ""}};
    while (message.size_bytes > 0) {
        if (!model_protobuf_take_record(&message, &record))
            return fail_malformed(error);
        if (record.number <= PLUGIN_FIELDS_COUNT)
            ret_fields->flags[record.number - 1] = record.value != 0;
        if (record.number > strings_count || record.bytes.size_bytes == 0)
            continue;
        if (memchr(record.bytes.data, '\0', record.bytes.size_bytes) != NULL)
            return fail_malformed(error);
        ret_fields->strings[record.number - 1] =
            (const char *)arena_copy(arena, record.bytes.data, record.bytes.size_bytes).data;
    }
    return 0;
}

static bool is_printable_word(const char *text, size_t chars_max)
{
    size_t chars = 0;
    while (text[chars] > ' ' && text[chars] <= '~')
        chars++;
    return chars > 0 && chars <= chars_max && text[chars] == '\0';
}

bool plugin_is_resource_name(const char *name)
{
    return is_printable_word(name, DEVICE_KIND_CHARS_MAX) && model_is_extended_resource(name);
}

int plugin_read_registration(struct bytes message, struct arena *arena,
                             struct plugin_registration *ret_registration, struct error *error)
{
    struct plugin_fields fields;
    if (read_fields(message, 3, arena, &fields, error) < 0)
        return -1;
    const char *endpoint = fields.strings[1], *resource = fields.strings[2];
    if (!string_equal(fields.strings[0], API_VERSION))
        return error_set(error, ERROR_INVALID, "only the API version " API_VERSION " is supported");
    if (!is_printable_word(endpoint, NAME_MAX) || strchr(endpoint, '/') != NULL)
        return error_set(error, ERROR_INVALID, "the endpoint must be a file name");
    if (!plugin_is_resource_name(resource))
        return error_set(error, ERROR_INVALID,
                         "the resource must have a name like vendor.example/gpu");
    *ret_registration = (struct plugin_registration){endpoint, resource};
    return 0;
}

bool plugin_read_options(struct bytes message)
{
    struct plugin_fields fields;
    return read_fields(message, 0, NULL, &fields, &ERROR_INIT) == 0 && fields.flags[0];
}

int plugin_read_devices(struct bytes message, struct arena *arena, struct device_kind *kind,
                        struct error *error)
{
    struct protobuf_record record;
    struct plugin_fields fields;
    while (message.size_bytes > 0 && kind->count < DEVICE_ITEMS_MAX) {
        if (!model_protobuf_take_record(&message, &record))
            return fail_malformed(error);
        if (record.number != 1)
            continue;
        if (read_fields(record.bytes, 2, arena, &fields, error) < 0)
            return -1;
        struct device device = {.name = fields.strings[0], .listed_name = fields.strings[0]};
        if (!is_printable_word(device.name, DEVICE_ID_CHARS_MAX))
            return error_set(error, ERROR_INVALID, "a device has an invalid ID");
        if (!string_equal(fields.strings[1], "Healthy"))
            device.problem = "the device plugin reports a fault; see its log";
        if (device_find(kind, device.name) == NULL)
            DEVICE_APPEND(arena, kind->items, kind->count, device);
    }
    return 0;
}

void plugin_write_devices(const struct device_share *shares, size_t count, struct buf *message)
{
    for (size_t i = 0; i < count; i++) {
        size_t first = 0;
        while (shares[first].device != shares[i].device)
            first++;
        if (first == i)
            model_protobuf_put_bytes(1, bytes_of_string(shares[i].device->name), message);
    }
}

/* ---- Allocations */

struct allocation_reader {
    const struct device_table *table;
    struct arena *arena;
    struct device_edits *edits;
    struct error *error;
};

/* `name` has the form "KIND=DEVICE". */
static int add_cdi_device(const struct allocation_reader *reader, const char *name)
{
    const struct device_table *table = reader->table;
    for (const struct device_kind *kind = table->kinds; kind < table->kinds + table->kinds_count;
         kind++) {
        if (kind->source != DEVICE_SOURCE_CDI || !string_has_prefix(name, kind->name) ||
            name[strlen(kind->name)] != '=')
            continue;
        const struct device *device = device_find(kind, name + strlen(kind->name) + 1);
        if (device == NULL)
            break;
        if (device->problem != NULL)
            return error_set(reader->error, ERROR_UNAVAILABLE, "%s: %s", name, device->problem);
        if (device->common != NULL)
            device_edits_merge(reader->arena, reader->edits, device->common);
        device_edits_merge(reader->arena, reader->edits, &device->edits);
        return 0;
    }
    return error_set(reader->error, ERROR_NOT_FOUND, "no CDI file defines %s", name);
}

static int add_cdi_devices(const struct allocation_reader *reader, const char *list)
{
    MEM_AUTO char *names = mem_strdup(list);
    TOKENS_FOREACH (name, names, ",")
        if (add_cdi_device(reader, name) < 0)
            return -1;
    return 0;
}

/* Takes ownership of `item`, an entry for a list of CDI's "containerEdits". */
static int add_as_cdi(const struct allocation_reader *reader, const char *list, json_t *item)
{
    json_auto_t *json = json_pack("{s:[o]}", list, item);
    return json != NULL ? cdi_add_edits(reader->arena, reader->edits, "", json, reader->error)
                        : fail_malformed(reader->error);
}

static int add_allocated(const struct allocation_reader *reader,
                         const struct protobuf_record *record)
{
    struct plugin_fields fields;
    if (record->number > ALLOCATED_CDI_DEVICE)
        return 0;
    if (read_fields(record->bytes, PLUGIN_FIELDS_COUNT, reader->arena, &fields, reader->error) < 0)
        return -1;
    const char *first = fields.strings[0], *second = fields.strings[1];
    switch (record->number) {
    case ALLOCATED_ENV:
        return add_as_cdi(reader, "env", json_sprintf("%s=%s", first, second));
    case ALLOCATED_MOUNT:
        return add_as_cdi(reader, "mounts",
                          json_pack("{s:s, s:s, s:[s]}", "containerPath", first, "hostPath", second,
                                    "options", fields.flags[2] ? "ro" : "rw"));
    case ALLOCATED_DEVICE:
        return add_as_cdi(reader, "deviceNodes",
                          json_pack("{s:s, s:s, s:s}", "path", first, "hostPath", second,
                                    "permissions", fields.strings[2]));
    case ALLOCATED_ANNOTATION: /* The others are for vendors' container runtimes. */
        return string_has_prefix(first, CDI_ANNOTATION_PREFIX) ? add_cdi_devices(reader, second)
                                                               : 0;
    default:
        return add_cdi_device(reader, first);
    }
}

int plugin_read_allocation(struct bytes message, const struct device_table *table,
                           struct arena *arena, struct device_edits *edits, struct error *error)
{
    const struct allocation_reader reader = {table, arena, edits, error};
    struct protobuf_record container = {.number = 0}, record;
    while (container.number != 1)
        if (!model_protobuf_take_record(&message, &container))
            return error_set(error, ERROR_INVALID, "the response has no entry for the container");
    while (container.bytes.size_bytes > 0) {
        if (!model_protobuf_take_record(&container.bytes, &record))
            return fail_malformed(error);
        if (add_allocated(&reader, &record) < 0)
            return -1;
    }
    return 0;
}
