/* Encodes requests and decodes responses. Performs no I/O. */
#include "src/node/csi/messages.h"

#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/protobuf.h"
#include "model/encoding/protobuf_wire.h"

#define DRIVER_NAME_CHARS_MAX 63
#define NODE_ID_BYTES_MAX     256 /* csi.proto, NodeGetInfoResponse */
#define TOPOLOGY_KEYS_MAX     16

bool csi_driver_can(const json_t *driver, enum csi_capability capability)
{
    return (field_number(driver, "capabilities", 0) >> capability & 1) != 0;
}

bool csi_is_driver_name(const char *name)
{
    const size_t chars =
        strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.");
    return chars > 0 && chars <= DRIVER_NAME_CHARS_MAX && name[chars] == '\0' && name[0] != '.';
}

/* ---- Responses */

/* Returns the last field with this number, which is zero if there is none. Reading ends where the
 * message is malformed, so the caller finds a required field missing. */
static struct protobuf_record field_of(struct bytes message, uint32_t number)
{
    struct protobuf_record found = {.number = 0}, record;
    while (message.size_bytes > 0 && model_protobuf_take_record(&message, &record))
        if (record.number == number)
            found = record;
    return found;
}

/* Advances `message` past the next field with this number. */
static bool take_repeated(struct bytes *message, uint32_t number, struct bytes *ret_value)
{
    struct protobuf_record record;
    while (message->size_bytes > 0 && model_protobuf_take_record(message, &record))
        if (record.number == number) {
            *ret_value = record.bytes;
            return true;
        }
    return false;
}

/* Returns a new string, which is empty unless the field is printable ASCII. */
static json_t *string_field(struct bytes message, uint32_t number)
{
    const struct bytes value = field_of(message, number).bytes;
    for (size_t i = 0; i < value.size_bytes; i++)
        if (value.data[i] < ' ' || value.data[i] > '~')
            return json_string("");
    return json_stringn(value.size_bytes > 0 ? (const char *)value.data : "", value.size_bytes);
}

static bool supports_version_1(struct bytes message)
{
    for (struct bytes version; take_repeated(&message, 4, &version);) {
        const size_t at = version.size_bytes > 0 && version.data[0] == 'v';
        if (version.size_bytes >= at + 2 && memcmp(version.data + at, "1.", 2) == 0)
            return true;
    }
    return false;
}

int csi_read_plugin_info(struct bytes message, json_t *driver, struct error *error)
{
    json_auto_t *name = string_field(message, 2);
    if (!bytes_equal_string(field_of(message, 1).bytes, "CSIPlugin"))
        return error_set(error, ERROR_INVALID, "only plugins of the type CSIPlugin are supported");
    if (!csi_is_driver_name(json_text(name)))
        return error_set(error, ERROR_INVALID, "the driver's name is invalid");
    if (!supports_version_1(message))
        return error_set(error, ERROR_INVALID, "only version 1 of CSI is supported");
    json_object_set(driver, "name", name);
    if (field_of(message, 3).bytes.size_bytes > 0)
        json_object_set_new(driver, "endpoint", string_field(message, 3));
    return 0;
}

int csi_read_node_info(struct bytes message, json_t *driver, struct error *error)
{
    json_auto_t *id = string_field(message, 1), *topology = json_object();
    struct bytes segments = field_of(message, 3).bytes;
    const uint64_t volumes_max = field_of(message, 2).value;
    if (json_string_length(id) == 0 || json_string_length(id) > NODE_ID_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the node ID must have 1 to %d ASCII characters",
                         NODE_ID_BYTES_MAX);
    for (struct bytes segment; take_repeated(&segments, 1, &segment);) {
        json_auto_t *key = string_field(segment, 1);
        json_object_set_new(topology, json_text(key), string_field(segment, 2));
        if (json_object_size(topology) > TOPOLOGY_KEYS_MAX)
            return error_set(error, ERROR_INVALID, "the topology has more than %d keys",
                             TOPOLOGY_KEYS_MAX);
    }
    return json_object_update_new(
        driver, json_pack("{s:O, s:O, s:i}", "nodeID", id, "topology", topology, "maxVolumes",
                          volumes_max <= INT32_MAX ? (int)volumes_max : 0));
}

int csi_read_capabilities(struct bytes message, json_t *driver, struct error *error)
{
    json_int_t bits = 0;
    for (struct bytes capability; take_repeated(&message, 1, &capability);) {
        const uint64_t type = field_of(field_of(capability, 1).bytes, 1).value;
        bits |= type < 32 ? (json_int_t)1 << type : 0;
    }
    return json_object_set_new(driver, "capabilities", json_integer(bits));
}

/* ---- Requests */

static void put_string(uint32_t number, const char *value, struct buf *message)
{
    if (value[0] != '\0')
        model_protobuf_put_bytes(number, bytes_of_string(value), message);
}

static void put_entry(uint32_t number, const char *key, struct bytes value, struct buf *message)
{
    buf_auto_t entry = BUF_INIT;
    put_string(1, key, &entry);
    model_protobuf_put_bytes(2, value, &entry);
    model_protobuf_put_bytes(number, bytes_of_buf(&entry), message);
}

/* Leaves out the keys that `overrides` has. */
static void put_map(uint32_t number, json_t *map, const json_t *overrides, struct buf *message)
{
    JSON_OBJECT_FOREACH (key, value, map)
        if (json_object_get(overrides, key) == NULL)
            put_entry(number, key, bytes_of_string(json_text(value)), message);
}

static void put_secrets(uint32_t number, json_t *data, struct buf *message)
{
    JSON_OBJECT_FOREACH (key, value, data) {
        buf_auto_t decoded = BUF_INIT;
        base64_decode(json_text(value), &decoded);
        put_entry(number, key, bytes_of_buf(&decoded), message);
    }
}

/* Like the kubelet, considers only the first mode. */
static uint64_t access_mode_of(const struct csi_arguments *arguments)
{
    enum {
        SINGLE_NODE_WRITER = 1,
        MULTI_NODE_READER_ONLY = 3,
        MULTI_NODE_MULTI_WRITER = 5,
        SINGLE_NODE_SINGLE_WRITER,
        SINGLE_NODE_MULTI_WRITER,
    };
    const char *mode = json_text(json_array_get(field_at(arguments->request, "accessModes"), 0));
    if (string_equal(mode, "ReadOnlyMany"))
        return MULTI_NODE_READER_ONLY;
    if (string_equal(mode, "ReadWriteMany"))
        return MULTI_NODE_MULTI_WRITER;
    if (!csi_driver_can(arguments->driver, CSI_CAN_COUNT_WRITERS))
        return SINGLE_NODE_WRITER;
    return string_equal(mode, "ReadWriteOncePod") ? SINGLE_NODE_SINGLE_WRITER
                                                  : SINGLE_NODE_MULTI_WRITER;
}

/* Appends a VolumeCapability. */
static void put_capability(uint32_t number, const struct csi_arguments *arguments,
                           struct buf *message)
{
    buf_auto_t mount = BUF_INIT, mode = BUF_INIT, capability = BUF_INIT;
    const int64_t group = field_number(arguments->request, "fsGroup", -1);
    char group_text[24] = "";
    if (group >= 0 && csi_driver_can(arguments->driver, CSI_CAN_SET_GROUP))
        TEXT_FORMAT(group_text, "%lld", (long long)group);
    put_string(1, field_text(arguments->request, "fsType"), &mount);
    JSON_ARRAY_FOREACH (option, field_at(arguments->request, "mountOptions"))
        put_string(2, json_text(option), &mount);
    put_string(3, group_text, &mount);
    model_protobuf_put_number(1, access_mode_of(arguments), &mode);
    model_protobuf_put_bytes(2, bytes_of_buf(&mount), &capability);
    model_protobuf_put_bytes(3, bytes_of_buf(&mode), &capability);
    model_protobuf_put_bytes(number, bytes_of_buf(&capability), message);
}

void csi_write_registration_status(const struct error *error, struct buf *message)
{
    model_protobuf_put_number(1, error->code == ERROR_NONE, message);
    put_string(2, error->message, message);
}

void csi_write_stage(const struct csi_arguments *arguments, struct buf *message)
{
    put_string(1, arguments->handle, message);
    put_map(2, field_at(arguments->request, "publishContext"), NULL, message);
    put_string(3, arguments->staging_path, message);
    put_capability(4, arguments, message);
    put_secrets(5, field_at(arguments->request, "nodeStageSecret"), message);
    put_map(6, field_at(arguments->request, "volumeAttributes"), NULL, message);
}

void csi_write_publish(const struct csi_arguments *arguments, struct buf *message)
{
    json_t *of_pod = field_at(arguments->request, "podAttributes");
    put_string(1, arguments->handle, message);
    put_map(2, field_at(arguments->request, "publishContext"), NULL, message);
    put_string(3, arguments->staging_path, message);
    put_string(4, arguments->target_path, message);
    put_capability(5, arguments, message);
    model_protobuf_put_number(6, field_true(arguments->request, "readOnly"), message);
    put_secrets(7, field_at(arguments->request, "nodePublishSecret"), message);
    put_map(8, field_at(arguments->request, "volumeAttributes"), of_pod, message);
    put_map(8, of_pod, NULL, message);
}

void csi_write_expand(const struct csi_arguments *arguments, struct buf *message)
{
    buf_auto_t range = BUF_INIT;
    model_protobuf_put_number(1, arguments->size_bytes, &range);
    put_string(1, arguments->handle, message);
    put_string(2, arguments->target_path, message);
    model_protobuf_put_bytes(3, bytes_of_buf(&range), message);
    put_string(4, arguments->staging_path, message);
    put_capability(5, arguments, message);
    put_secrets(6, field_at(arguments->request, "nodeExpandSecret"), message);
}

void csi_write_unpublish(const struct csi_arguments *arguments, struct buf *message)
{
    put_string(1, arguments->handle, message);
    put_string(2, arguments->target_path, message);
}

void csi_write_unstage(const struct csi_arguments *arguments, struct buf *message)
{
    put_string(1, arguments->handle, message);
    put_string(2, arguments->staging_path, message);
}
