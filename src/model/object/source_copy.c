#include "model/object/source_copy.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "src/model/encoding/json/json.h"

#define NODE_CHARS 16

const char *model_source_copy_key(const char *name, uint64_t node,
                                  char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    int length =
        snprintf(ret_key, MODEL_KEY_TEXT_BYTES_MAX, MODEL_SOURCE_COPY_PREFIX "%.*s.%016" PRIx64,
                 MODEL_SOURCE_NAME_BYTES - 1, name, node);
    if (node == 0)
        ret_key[length - NODE_CHARS] = '\0';
    return ret_key;
}

char *model_source_copy_encode(const struct model_source_copy *copy)
{
    size_t size_bytes = 0;
    const struct bytes error = utf8_prefix(copy->error, sizeof(copy->error) - 1);
    json_auto_t *json = model_json_require(json_pack(
        "{s:i, s:I, s:s, s:s, s:I, s:s%}", "state", (int)copy->state, "position",
        (json_int_t)copy->position, "blob", copy->blob, "listing", copy->listing, "usedMs",
        (json_int_t)copy->used_wall_ms, "error", copy->error, error.size_bytes));
    return model_json_dump(json, &size_bytes);
}

uint64_t model_source_copy_node(const char *key)
{
    const char *dot = strrchr(key, '.');
    uint64_t node = 0;
    return dot != NULL && strlen(dot + 1) == NODE_CHARS &&
                   model_node_id_parse(dot + 1, NODE_CHARS, &node) == NODE_CHARS
               ? node
               : 0;
}

bool model_source_copy_is_complete(struct bytes body)
{
    return bytes_equal_string(slice_member(body, "state"), "1");
}
static_assert(MODEL_COPY_COMPLETE == 1, "the state is stored as a number");

bool model_source_copy_decode(const char *key, struct bytes body,
                              struct model_source_copy *ret_copy)
{
    if (!string_has_prefix(key, MODEL_SOURCE_COPY_PREFIX))
        return false;
    const char *name = key + strlen(MODEL_SOURCE_COPY_PREFIX), *dot = strrchr(name, '.');
    json_auto_t *json = model_body_parse(body);
    const int64_t state = field_number(json, "state", -1);
    const int64_t position = field_number(json, "position", 0);
    struct model_source_copy copy = {.node = model_source_copy_node(key),
                                     .position = (uint64_t)position,
                                     .used_wall_ms = (wall_ms_t)field_number(json, "usedMs", 0)};
    if (copy.node == 0 || dot == NULL || dot - name >= MODEL_SOURCE_NAME_BYTES || state < 0 ||
        state > MODEL_COPY_FAILED || position <= 0 || position > INT64_MAX / 2)
        return false;
    copy.state = (enum model_copy_state)state;
    memcpy(copy.name, name, (size_t)(dot - name));
    TEXT_COPY(copy.blob, field_text(json, "blob"));
    TEXT_COPY(copy.listing, field_text(json, "listing"));
    TEXT_COPY(copy.error, field_text(json, "error"));
    *ret_copy = copy;
    return true;
}
