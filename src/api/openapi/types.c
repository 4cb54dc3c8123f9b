/* Pairs the schemas of Shoal with the messages of Kubernetes, and names the resulting types. */
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
#include "src/api/openapi/openapi.h"

const struct protobuf_message *openapi_find_message(const char *name)
{
    for (size_t i = 0; name != NULL && i < model_protobuf_messages_count; i++)
        if (string_equal(model_protobuf_messages[i].name, name))
            return &model_protobuf_messages[i];
    return NULL;
}

const struct protobuf_message *openapi_message_of(const struct protobuf_field *field)
{
    return field != NULL && field->type == PROTOBUF_MESSAGE
               ? &model_protobuf_messages[field->message_index]
               : NULL;
}

const struct protobuf_field *openapi_find_field(const struct protobuf_message *message,
                                                const char *name)
{
    const struct protobuf_field *found = NULL;
    for (size_t i = 0; message != NULL && i < message->fields_count && found == NULL; i++) {
        const struct protobuf_field *field = &model_protobuf_fields[message->first_field_index + i];
        if (field->form == PROTOBUF_INLINE)
            found = openapi_find_field(openapi_message_of(field), name);
        else if (string_equal(field->name, name))
            found = field;
    }
    return found;
}

struct openapi_type *openapi_type(struct openapi_types *types,
                                  const struct protobuf_message *message,
                                  const struct model_schema_object *object)
{
    if (message == NULL)
        message = openapi_find_message(object->name);
    for (size_t i = 0; i < types->count; i++)
        if (types->items[i].message == message && types->items[i].object == object)
            return &types->items[i];
    ASSERT(types->count < OPENAPI_TYPES_MAX);
    struct openapi_type *type = &types->items[types->count++];
    *type = (struct openapi_type){.message = message, .object = object};
    /* The validated variants come first, so that the main variant has descriptions. */
    for (size_t i = 0; object != NULL && i < object->fields_count; i++)
        if (object->fields[i].object != NULL)
            (void)openapi_type(
                types, openapi_message_of(openapi_find_field(message, object->fields[i].name)),
                object->fields[i].object);
    return type;
}

json_t *openapi_identity(const struct model_kind_info *kind)
{
    return json_pack("{s:s, s:s, s:s}", "group", kind->group, "kind", kind->name, "version",
                     kind->version);
}

struct openapi_type *openapi_kind_type(struct openapi_types *types,
                                       const struct model_kind_info *kind)
{
    uint16_t index = 0;
    const bool has_message = model_protobuf_find_kind(kind->api_version, kind->name, &index);
    if (!has_message && kind->schema == NULL)
        return NULL;
    struct openapi_type *type =
        openapi_type(types, has_message ? &model_protobuf_messages[index] : NULL, kind->schema);
    if (type->identity == NULL)
        type->identity = openapi_identity(kind);
    return type;
}

void openapi_types_fini(struct openapi_types *types)
{
    for (size_t i = 0; i < types->count; i++)
        json_decref(types->items[i].identity);
}

static const char *short_name(const struct openapi_type *type)
{
    return type->message != NULL ? type->message->name : type->object->name;
}

const struct openapi_type *openapi_main_variant(const struct openapi_types *types,
                                                const struct openapi_type *type)
{
    const struct openapi_type *main = NULL;
    for (const struct openapi_type *at = types->items; at < types->items + types->count; at++)
        if (at->message == type->message && string_equal(short_name(at), short_name(type)) &&
            (main == NULL || at->identity != NULL))
            main = at;
    return main;
}

void openapi_type_name(const struct openapi_types *types, const struct openapi_type *type,
                       struct buf *name)
{
    if (type != openapi_main_variant(types, type))
        buf_printf(name, "dev.shoal.variant%td", type - types->items);
    else
        buf_append_text(name, type->message != NULL ? type->message->package : "dev.shoal.v1");
    buf_printf(name, ".%s", short_name(type));
}
