/* Converts the protobuf requests of Go clients to JSON, with tables from proto/kubernetes.schema
 * (docs/adr/0058). The rest of Shoal then sees only JSON. */
#include "model/encoding/protobuf.h"

#include <inttypes.h>
#include <string.h>

#include "base/base64.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/protobuf_tables.h"
#include "model/encoding/protobuf_wire.h"
#include "model/encoding/yaml_reader.h"
#include "model/schema/limits.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/times.h"

#define CANNOT_READ "cannot decode the protobuf body: "
/* Maximum values in a protobuf body. Go clients also send zeros that JSON omits, which about
 * doubles the count. A schema in a CustomResourceDefinition has a dozen more, which are skipped. */
#define READ_VALUES_MAX ((size_t)2 * MODEL_REQUEST_VALUES_MAX)

struct reading {
    struct error *error;
    uint32_t depth;
    size_t values_count;
};

static int fail(const struct reading *reading, const char *problem)
{
    return error_set(reading->error, ERROR_INVALID, CANNOT_READ "%s", problem);
}

static int count_values(struct reading *reading, size_t count)
{
    reading->values_count += count;
    return reading->values_count > READ_VALUES_MAX
               ? fail(reading, "the message has too many values")
               : 0;
}

/* ---- Values. Each function returns a new reference, or NULL if the input is invalid. */

static json_t *string_value(struct bytes bytes)
{
    if (bytes.size_bytes == 0)
        return json_string("");
    return memchr(bytes.data, '\0', bytes.size_bytes) == NULL
               ? json_stringn((const char *)bytes.data, bytes.size_bytes)
               : NULL;
}

static json_t *bytes_value(struct bytes bytes)
{
    buf_auto_t text = BUF_INIT;
    base64_encode(bytes, &text);
    return json_string(buf_text(&text));
}

/* Like Go, writes a whole number without a fraction. JSON has no infinity and no NaN. */
static json_t *double_value(uint64_t bits)
{
    double number = 0;
    memcpy(&number, &bits, sizeof(number));
    const json_int_t whole = number > (double)INT64_MIN && number < 0x1p63 ? (json_int_t)number : 0;
    return (double)whole <= number && (double)whole >= number ? json_integer(whole)
                                                              : json_real(number);
}

/* Decodes a Quantity, whose field 1 is the string. */
static json_t *quantity_value(struct bytes message)
{
    struct protobuf_record string;
    if (!model_protobuf_split(message, "b", &string))
        return NULL;
    return string.number != 0 ? string_value(string.bytes) : json_string("0");
}

/* Decodes an IntOrString: field 1 is the type, 2 the number and 3 the string. */
static json_t *int_or_string_value(struct bytes message)
{
    struct protobuf_record parts[3];
    if (!model_protobuf_split(message, "vvb", parts) || parts[0].value > 1)
        return NULL;
    return parts[0].value == 1 ? string_value(parts[2].bytes)
                               : json_integer((int32_t)parts[1].value);
}

/* Decodes a time: field 1 is seconds since 1970, and 2 is nanoseconds. An empty message (Go's zero
 * time) becomes null. */
static json_t *time_value(struct bytes message, bool microseconds)
{
    struct protobuf_record parts[2];
    if (message.size_bytes == 0)
        return json_null();
    if (!model_protobuf_split(message, "vv", parts) || parts[1].value >= 1000000000)
        return NULL;
    int64_t seconds = (int64_t)parts[0].value;
    if (seconds < MODEL_TIME_SECONDS_MIN || seconds > MODEL_TIME_SECONDS_MAX)
        return NULL;
    return model_time_json(seconds, microseconds ? (int32_t)(parts[1].value / 1000) : -1);
}

/* Decodes a message whose field 1 is JSON text. */
static json_t *raw_json_value(struct reading *reading, struct bytes message)
{
    struct protobuf_record raw;
    if (!model_protobuf_split(message, "b", &raw))
        return NULL;
    if (raw.bytes.size_bytes == 0)
        return json_null();
    json_t *json = model_parse_bounded(raw.bytes, MODEL_REQUEST_VALUES_MAX, &ERROR_INIT);
    if (json == NULL || model_measure(json, reading->depth, READ_VALUES_MAX, &reading->values_count,
                                      &ERROR_INIT) == 0)
        return json;
    json_decref(json);
    return NULL;
}

/* Decodes a message whose field 1 is a repeated string. */
static json_t *strings_value(struct reading *reading, struct bytes message)
{
    json_t *list = model_json_require(json_array());
    while (message.size_bytes > 0 && reading->values_count++ < READ_VALUES_MAX) {
        struct protobuf_record item;
        if (!model_protobuf_take_record(&message, &item) || item.number != 1 ||
            item.type != PROTOBUF_WIRE_BYTES ||
            json_array_append_new(list, string_value(item.bytes)) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

static json_t *builtin_value(struct reading *reading, enum protobuf_type type,
                             const struct protobuf_record *record)
{
    switch (type) {
    case PROTOBUF_STRING:
        return string_value(record->bytes);
    case PROTOBUF_BYTES:
        return bytes_value(record->bytes);
    case PROTOBUF_BOOL:
        return json_boolean(record->value != 0);
    case PROTOBUF_INT32:
        return json_integer((int32_t)record->value);
    case PROTOBUF_INT64:
        return json_integer((int64_t)record->value);
    case PROTOBUF_DOUBLE:
        return double_value(record->value);
    case PROTOBUF_QUANTITY:
        return quantity_value(record->bytes);
    case PROTOBUF_INT_OR_STRING:
        return int_or_string_value(record->bytes);
    case PROTOBUF_TIME:
    case PROTOBUF_MICRO_TIME:
        return time_value(record->bytes, type == PROTOBUF_MICRO_TIME);
    case PROTOBUF_RAW_JSON:
        return raw_json_value(reading, record->bytes);
    case PROTOBUF_STRINGS:
        return strings_value(reading, record->bytes);
    case PROTOBUF_MESSAGE:
        break;
    }
    return NULL;
}

/* ---- Fields */

static int read_message(struct reading *reading, uint16_t message_index, struct bytes input,
                        json_t *object);

static bool is_varint(const struct protobuf_field *field)
{
    return field->type == PROTOBUF_BOOL || field->type == PROTOBUF_INT32 ||
           field->type == PROTOBUF_INT64;
}

static enum protobuf_wire_type wire_type_of(const struct protobuf_field *field)
{
    if (field->type == PROTOBUF_DOUBLE)
        return PROTOBUF_WIRE_FIXED64;
    return is_varint(field) && field->form != PROTOBUF_MAP ? PROTOBUF_WIRE_VARINT
                                                           : PROTOBUF_WIRE_BYTES;
}

static bool is_union(const struct protobuf_field *field)
{
    return field->type == PROTOBUF_MESSAGE &&
           model_protobuf_messages[field->message_index].is_union;
}

/* Returns the last field of a union that is set, or null. Takes ownership of `object`. */
static json_t *union_value(const struct protobuf_message *message, json_t *object)
{
    json_t *value = NULL;
    for (size_t i = message->fields_count; i-- > 0 && value == NULL;)
        value = json_incref(
            json_object_get(object, model_protobuf_fields[message->first_field_index + i].name));
    json_decref(object);
    return value != NULL ? value : json_null();
}

static int fail_field(const struct reading *reading, const struct protobuf_field *field,
                      const char *problem)
{
    return error_set(reading->error, ERROR_INVALID, CANNOT_READ "%s %s", field->name, problem);
}

/* Decodes a field's value into a new reference. Returns NULL after setting the error. */
static json_t *read_value(struct reading *reading, const struct protobuf_field *field,
                          const struct protobuf_record *record)
{
    bool is_message = field->type == PROTOBUF_MESSAGE;
    json_t *value = is_message ? model_json_require(json_object())
                               : builtin_value(reading, field->type, record);
    int result = 0;
    if (is_message)
        result = read_message(reading, field->message_index, record->bytes, value);
    else if (value == NULL)
        result = fail_field(reading, field,
                            field->type == PROTOBUF_STRING ? "is not UTF-8, or contains NUL"
                                                           : "has an invalid value");
    if (is_union(field))
        value = union_value(&model_protobuf_messages[field->message_index], value);
    if (result == 0 && count_values(reading, 1) == 0)
        return value;
    json_decref(value);
    return NULL;
}

/* Returns the list or object that holds the field's content, borrowed. Creates it if necessary. */
static json_t *container_of(json_t *object, const struct protobuf_field *field)
{
    if (json_object_get(object, field->name) == NULL)
        model_json_put(object, field->name,
                       field->form == PROTOBUF_LIST ? json_array() : json_object());
    return json_object_get(object, field->name);
}

/* Reads a map entry: field 1 is the key, and field 2 is the value. */
static int read_map_entry(struct reading *reading, const struct protobuf_field *field,
                          struct bytes entry, json_t *map)
{
    struct protobuf_record parts[2];
    if (!model_protobuf_split(entry, is_varint(field) ? "bv" : "bb", parts))
        return fail_field(reading, field, "has a malformed entry");
    json_auto_t *key = string_value(parts[0].bytes);
    if (key == NULL)
        return fail_field(reading, field, "has a key that is not UTF-8, or contains NUL");
    json_t *value = read_value(reading, field, &parts[1]);
    if (value != NULL)
        model_json_put(map, json_text(key), value);
    if (json_object_size(map) > MODEL_LIMITS_DEFAULT.keys_max)
        return fail_field(reading, field, "has too many keys");
    return value != NULL ? 0 : -1;
}

static int read_list_item(struct reading *reading, const struct protobuf_field *field,
                          const struct protobuf_record *record, json_t *list)
{
    json_t *value = read_value(reading, field, record);
    if (value == NULL)
        return -1;
    model_json_push(list, value);
    return 0;
}

/* Reads a packed list, in which one record holds all of the numbers. */
static int read_packed(struct reading *reading, const struct protobuf_field *field,
                       struct bytes input, json_t *object)
{
    while (input.size_bytes > 0) {
        struct protobuf_record item = {.type = PROTOBUF_WIRE_VARINT};
        if (!model_protobuf_take_varint(&input, &item.value))
            return fail_field(reading, field, "is truncated");
        if (read_list_item(reading, field, &item, container_of(object, field)) < 0)
            return -1;
    }
    return 0;
}

static bool is_zero(const json_t *value)
{
    return json_is_false(value) || (json_is_integer(value) && json_integer_value(value) == 0) ||
           (json_is_string(value) && json_string_length(value) == 0);
}

/* Reads a scalar field. If it occurs more than once, the last value wins. */
static int read_scalar(struct reading *reading, const struct protobuf_field *field,
                       const struct protobuf_record *record, json_t *object)
{
    if (field->form == PROTOBUF_OMITEMPTY && field->type <= PROTOBUF_INT64 && record->value == 0 &&
        record->bytes.size_bytes == 0) {
        json_object_del(object, field->name);
        return 0;
    }
    json_t *value = read_value(reading, field, record);
    if (value == NULL)
        return -1;
    if (json_is_null(value) || (field->form == PROTOBUF_OMITEMPTY && is_zero(value))) {
        json_object_del(object, field->name);
        json_decref(value);
    } else {
        model_json_put(object, field->name, value);
    }
    return 0;
}

static int read_field(struct reading *reading, const struct protobuf_field *field,
                      const struct protobuf_record *record, json_t *object)
{
    if (field->form == PROTOBUF_LIST && is_varint(field) && record->type == PROTOBUF_WIRE_BYTES)
        return read_packed(reading, field, record->bytes, object);
    if (record->type != wire_type_of(field))
        return fail_field(reading, field, "has the wrong wire type");
    if (field->form == PROTOBUF_LIST)
        return read_list_item(reading, field, record, container_of(object, field));
    if (field->form == PROTOBUF_MAP)
        return read_map_entry(reading, field, record->bytes, container_of(object, field));
    if (field->type != PROTOBUF_MESSAGE || is_union(field))
        return read_scalar(reading, field, record, object);
    /* If a message occurs more than once, the occurrences are merged. */
    if (count_values(reading, 1) < 0)
        return -1;
    return read_message(reading, field->message_index, record->bytes,
                        field->form == PROTOBUF_INLINE ? object : container_of(object, field));
}

/* ---- Messages */

static int read_record(struct reading *reading, const struct protobuf_message *message,
                       const struct protobuf_record *record, json_t *object)
{
    const struct protobuf_field *fields = &model_protobuf_fields[message->first_field_index];
    for (size_t i = 0; i < message->fields_count; i++)
        if (fields[i].number == record->number)
            return read_field(reading, &fields[i], record, object);
    /* Ignore an unknown field only if it is zero, which clients of other versions send for unset
     * fields. Dropping any other value could silently lose a setting. */
    if (record->value == 0 && record->bytes.size_bytes == 0)
        return count_values(reading, 1);
    return error_set(reading->error, ERROR_INVALID,
                     CANNOT_READ "field %" PRIu32 " of %s is unknown; send the object as JSON",
                     record->number, message->name);
}

static int read_message(struct reading *reading, uint16_t message_index, struct bytes input,
                        json_t *object)
{
    int result = 0;
    if (reading->depth == MODEL_DEPTH_MAX)
        return fail(reading, "the message is nested too deeply");
    reading->depth++;
    while (input.size_bytes > 0 && result == 0) {
        struct protobuf_record record;
        result =
            model_protobuf_take_record(&input, &record)
                ? read_record(reading, &model_protobuf_messages[message_index], &record, object)
                : fail(reading, "the message is truncated or malformed");
    }
    reading->depth--;
    return result;
}

/* ---- The envelope: Unknown and TypeMeta in apimachinery's runtime/generated.proto */

enum { ENVELOPE_TYPE, ENVELOPE_RAW, ENVELOPE_ENCODING, ENVELOPE_CONTENT_TYPE, ENVELOPE_PARTS };

bool model_is_protobuf(struct bytes body)
{
    return body.size_bytes >= sizeof(PROTOBUF_MAGIC) &&
           memcmp(body.data, PROTOBUF_MAGIC, sizeof(PROTOBUF_MAGIC)) == 0;
}

bool model_protobuf_find_kind(const char *api_version, const char *kind, uint16_t *ret_index)
{
    for (uint16_t i = 0; i < model_protobuf_messages_count; i++) {
        const struct protobuf_message *message = &model_protobuf_messages[i];
        /* Clients send DeleteOptions with the API version of the object that they delete. */
        bool any_version = string_equal(message->api_version, "meta.k8s.io/v1");
        if (message->api_version[0] != '\0' && string_equal(message->name, kind) &&
            (any_version || string_equal(message->api_version, api_version))) {
            *ret_index = i;
            return true;
        }
    }
    return false;
}

/* Decodes `raw` into `document`, whose apiVersion and kind select the message type. */
static int read_kind(struct reading *reading, struct bytes raw, json_t *document)
{
    const char *api_version = model_json_text(document, "apiVersion");
    const char *kind = model_json_text(document, "kind");
    uint16_t message_index = 0;
    if (model_protobuf_find_kind(api_version, kind, &message_index))
        return read_message(reading, message_index, raw, document);
    return error_set(reading->error, ERROR_INVALID,
                     "%.80s (%.80s) is not supported in protobuf; send it as JSON", kind,
                     api_version);
}

int model_protobuf_read(struct bytes body, json_t **ret_document, struct error *error)
{
    struct reading reading = {.error = error};
    struct protobuf_record envelope[ENVELOPE_PARTS], type[2];
    if (!model_is_protobuf(body))
        return fail(&reading, "the message does not start with \"k8s\"");
    body = (struct bytes){body.data + sizeof(PROTOBUF_MAGIC),
                          body.size_bytes - sizeof(PROTOBUF_MAGIC)};
    if (!model_protobuf_split(body, "bbbb", envelope) ||
        !model_protobuf_split(envelope[ENVELOPE_TYPE].bytes, "bb", type))
        return fail(&reading, "the message is truncated or malformed");
    if (envelope[ENVELOPE_ENCODING].bytes.size_bytes > 0)
        return fail(&reading, "contentEncoding is not supported");
    model_json_prepare();
    json_auto_t *document = model_json_require(json_object());
    int result = 0;
    if (json_object_set_new(document, "apiVersion", string_value(type[0].bytes)) != 0 ||
        json_object_set_new(document, "kind", string_value(type[1].bytes)) != 0)
        result = fail(&reading, "the message's apiVersion or kind is not UTF-8");
    else
        result = read_kind(&reading, envelope[ENVELOPE_RAW].bytes, document);
    if (result == 0)
        result = model_measure(document, 0, MODEL_REQUEST_VALUES_MAX, &(size_t){0}, error);
    if (result == 0)
        *ret_document = json_incref(document);
    return result;
}
