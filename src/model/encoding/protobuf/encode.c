/* Encodes a JSON document as protobuf. Fields that the document lacks are omitted, which Go decodes
 * as zero or nil. The depth of the document bounds the recursion. */
#include <stdint.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_writer.h"
#include "model/encoding/protobuf.h"
#include "model/encoding/protobuf_tables.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/times.h"

/* Each function appends to `output`, and returns false if the value has the wrong type. */

static bool put_message(uint16_t message_index, const json_t *object, struct buf *output);

static struct bytes bytes_of_json(const json_t *string)
{
    return (struct bytes){(const uint8_t *)json_text(string), json_string_length(string)};
}

static bool put_string(uint32_t number, const json_t *value, struct buf *output)
{
    if (json_is_string(value))
        model_protobuf_put_bytes(number, bytes_of_json(value), output);
    return json_is_string(value);
}

static bool put_integer(uint32_t number, const json_t *value, struct buf *output)
{
    model_protobuf_put_number(number, (uint64_t)json_integer_value(value), output);
    return json_is_integer(value);
}

/* Writes a message whose field 1 is the value as JSON text. */
static void put_json_text(const json_t *value, struct buf *output)
{
    buf_auto_t text = BUF_INIT;
    model_json_write(value, &text);
    model_protobuf_put_bytes(1, bytes_of_buf(&text), output);
}

static bool put_time(const json_t *value, bool micro, struct buf *output)
{
    int64_t seconds = 0;
    int32_t microseconds = 0;
    if (!json_is_string(value) ||
        !model_time_parse(json_text(value), micro, &seconds, &microseconds))
        return false;
    model_protobuf_put_number(1, (uint64_t)seconds, output);
    model_protobuf_put_number(2, micro ? (uint64_t)microseconds * 1000 : 0, output);
    return true;
}

/* Writes the content of a length-delimited value, without its key and length. */
static bool put_content(const struct protobuf_field *field, const json_t *value, struct buf *output)
{
    bool valid = true;
    switch (field->type) {
    case PROTOBUF_BYTES:
        valid = json_is_string(value) && base64_is_valid(json_text(value));
        if (valid)
            base64_decode(json_text(value), output);
        return valid;
    case PROTOBUF_QUANTITY:
        if (!json_is_number(value))
            return put_string(1, value, output);
        put_json_text(value, output);
        return true;
    case PROTOBUF_INT_OR_STRING:
        model_protobuf_put_number(1, json_is_string(value), output);
        return put_string(3, value, output) || put_integer(2, value, output);
    case PROTOBUF_TIME:
    case PROTOBUF_MICRO_TIME:
        return put_time(value, field->type == PROTOBUF_MICRO_TIME, output);
    case PROTOBUF_RAW_JSON:
        put_json_text(value, output);
        return true;
    case PROTOBUF_STRINGS:
        for (size_t i = 0; i < json_array_size(value) && valid; i++)
            valid = put_string(1, json_array_get(value, i), output);
        return valid && json_is_array(value);
    default:
        return put_message(field->message_index, value, output);
    }
}

static bool put_value(const struct protobuf_field *field, uint32_t number, const json_t *value,
                      struct buf *output)
{
    if (field->type == PROTOBUF_STRING)
        return put_string(number, value, output);
    if (field->type == PROTOBUF_INT32 || field->type == PROTOBUF_INT64)
        return put_integer(number, value, output);
    if (field->type == PROTOBUF_DOUBLE) {
        model_protobuf_put_double(number, json_number_value(value), output);
        return json_is_number(value);
    }
    if (field->type == PROTOBUF_BOOL) {
        model_protobuf_put_number(number, json_is_true(value), output);
        return json_is_boolean(value);
    }
    buf_auto_t content = BUF_INIT;
    bool valid = put_content(field, value, &content);
    model_protobuf_put_bytes(number, bytes_of_buf(&content), output);
    return valid;
}

/* Writes one entry for each key: field 1 is the key, and field 2 is the value. */
static bool put_map(const struct protobuf_field *field, json_t *map, struct buf *output)
{
    buf_auto_t entry = BUF_INIT;
    bool valid = json_is_object(map);
    JSON_OBJECT_FOREACH (key, value, map) {
        buf_clear(&entry);
        model_protobuf_put_bytes(1, bytes_of_string(key), &entry);
        valid = valid && (json_is_null(value) || put_value(field, 2, value, &entry));
        model_protobuf_put_bytes(field->number, bytes_of_buf(&entry), output);
    }
    return valid;
}

static bool put_field(const struct protobuf_field *field, json_t *value, struct buf *output)
{
    if (value == NULL || json_is_null(value))
        return true;
    if (field->form == PROTOBUF_MAP)
        return put_map(field, value, output);
    if (field->form != PROTOBUF_LIST)
        return put_value(field, field->number, value, output);
    bool valid = json_is_array(value);
    for (size_t i = 0; i < json_array_size(value) && valid; i++)
        valid = put_value(field, field->number, json_array_get(value, i), output);
    return valid;
}

/* Returns what a field of a union holds if the union has this value, or NULL. */
static json_t *union_member(const struct protobuf_field *field, json_t *value)
{
    if (field->type == PROTOBUF_BOOL)
        return json_boolean(!json_is_false(value));
    return (field->form == PROTOBUF_LIST ? json_is_array(value) : json_is_object(value)) ? value
                                                                                         : NULL;
}

static bool put_message(uint16_t message_index, const json_t *object, struct buf *output)
{
    const struct protobuf_message *message = &model_protobuf_messages[message_index];
    json_t *whole = (json_t *)(uintptr_t)object;
    bool valid = json_is_object(object) || message->is_union;
    for (size_t i = 0; i < message->fields_count && valid; i++) {
        const struct protobuf_field *field = &model_protobuf_fields[message->first_field_index + i];
        valid = put_field(field,
                          message->is_union                ? union_member(field, whole)
                          : field->form == PROTOBUF_INLINE ? whole
                                                           : json_object_get(object, field->name),
                          output);
    }
    return valid;
}

bool model_protobuf_write(const json_t *document, struct buf *body)
{
    const char *api_version = model_json_text(document, "apiVersion");
    const char *kind = model_json_text(document, "kind");
    uint16_t message_index = 0;
    buf_auto_t type = BUF_INIT, raw = BUF_INIT;
    bool valid = api_version != NULL && kind != NULL &&
                 model_protobuf_find_kind(api_version, kind, &message_index) &&
                 put_message(message_index, document, &raw);
    if (valid) {
        model_protobuf_put_bytes(1, bytes_of_string(api_version), &type);
        model_protobuf_put_bytes(2, bytes_of_string(kind), &type);
        buf_append(body, PROTOBUF_MAGIC, sizeof(PROTOBUF_MAGIC));
        model_protobuf_put_bytes(1, bytes_of_buf(&type), body);
        model_protobuf_put_bytes(2, bytes_of_buf(&raw), body);
    }
    return valid;
}
