/* Derives types from a structural schema, only for the fields that an expression selects. */
#include "base/array.h"
#include "base/text.h"
#include "src/model/cel/syntax.h"

bool cel_is_reserved(struct bytes word)
{
    static const char *const words[] = {"as",   "break",     "const", "continue", "else",   "false",
                                        "for",  "function",  "if",    "import",   "in",     "let",
                                        "loop", "namespace", "null",  "package",  "return", "true",
                                        "var",  "void",      "while"};
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++)
        if (bytes_equal_string(word, words[i]))
            return true;
    return false;
}

struct bytes cel_unescape(struct cel_meter *meter, struct bytes identifier)
{
    static const char *const escapes[][2] = {
        {"__underscores__", "__"}, {"__dot__", "."}, {"__dash__", "-"}, {"__slash__", "/"}};
    const size_t size = identifier.size_bytes;
    if (memchr(identifier.data, '_', size) == NULL)
        return identifier;
    if (size > 4 && bytes_have_prefix(identifier, "__") &&
        bytes_have_prefix(cel_slice(identifier, size - 2, size), "__") &&
        cel_is_reserved(cel_slice(identifier, 2, size - 2)))
        return cel_slice(identifier, 2, size - 2);
    struct buf name = CEL_BUF;
    for (size_t at = 0; at < size && cel_spend(meter, 2);) {
        size_t i = 0;
        while (i < ARRAY_LENGTH(escapes) &&
               !bytes_have_prefix(cel_slice(identifier, at, size), escapes[i][0]))
            i++;
        if (i == ARRAY_LENGTH(escapes)) {
            buf_append_byte(&name, identifier.data[at++]);
        } else {
            buf_append_text(&name, escapes[i][1]);
            at += strlen(escapes[i][0]);
        }
    }
    return cel_take_text(meter, CEL_STRING, &name).text;
}

static const char *join(struct cel_compiler *compiler, const char *parent, const char *child)
{
    return (const char *)cel_printf(&compiler->meter, CEL_STRING, "%s.%s", parent, child).text.data;
}

static const struct cel_type *object_new(struct cel_compiler *compiler, struct cel_type object)
{
    struct cel_type *type = CEL_NEW(&compiler->meter, struct cel_type);
    *type = object;
    type->kind = CEL_OBJECT;
    return type;
}

/* Returns NULL for a schema without a type, and for a collection of such values. */
static const struct cel_type *type_of(struct cel_compiler *compiler, const json_t *schema,
                                      const char *name, size_t depth)
{
    const enum cel_kind kind = cel_schema_kind(schema);
    if (!cel_descend(&compiler->meter, depth, CEL_DEPTH_MAX) ||
        (kind == CEL_DYN && !json_is_true(json_object_get(schema, "x-kubernetes-int-or-string"))))
        return NULL;
    if (kind == CEL_OBJECT) {
        const bool is_resource =
            json_is_true(json_object_get(schema, "x-kubernetes-embedded-resource"));
        return object_new(compiler,
                          (struct cel_type){.name = name,
                                            .schema = schema,
                                            .role = is_resource ? CEL_RESOURCE : CEL_PLAIN});
    }
    if (kind != CEL_LIST && kind != CEL_MAP)
        return CEL_SIMPLE(compiler, kind);
    const bool is_list = kind == CEL_LIST;
    const struct cel_type *element =
        type_of(compiler, json_object_get(schema, is_list ? "items" : "additionalProperties"),
                join(compiler, name, is_list ? "@idx" : "@elem"), depth + 1);
    if (element == NULL)
        return NULL;
    return is_list ? cel_type_new(compiler, CEL_LIST, element, NULL)
                   : cel_type_new(compiler, CEL_MAP, CEL_SIMPLE(compiler, CEL_STRING), element);
}

const struct cel_type *cel_type_of_variable(struct cel_compiler *compiler,
                                            const struct cel_variable *variable)
{
    if (variable->definition != NULL)
        return variable->definition->root->type;
    if (variable->role != CEL_ROLE_DATA)
        return CEL_SIMPLE(compiler, variable->role == CEL_ROLE_AUTHORIZER ? CEL_AUTHORIZER
                                                                          : CEL_RESOURCE_CHECK);
    const char *name = variable->type_name != NULL ? variable->type_name : "object";
    const struct cel_type *type =
        variable->is_resource ? object_new(compiler, (struct cel_type){.name = name,
                                                                       .schema = variable->schema,
                                                                       .role = CEL_RESOURCE})
                              : type_of(compiler, variable->schema, name, 0);
    if (type == NULL)
        type = CEL_SIMPLE(compiler, CEL_DYN);
    return variable->is_optional ? cel_type_new(compiler, CEL_OPTIONAL, type, NULL) : type;
}

const struct cel_type *cel_type_of_field(struct cel_compiler *compiler,
                                         const struct cel_type *object, const char *name)
{
    static const char *const implied[][3] = {[CEL_RESOURCE] = {"apiVersion", "kind"},
                                             [CEL_METADATA] = {"name", "generateName"}};
    const char *path = join(compiler, object->name, name);
    if (string_in_list(name, implied[object->role]))
        return CEL_SIMPLE(compiler, CEL_STRING);
    const struct bytes property = cel_unescape(&compiler->meter, bytes_of_string(name));
    const json_t *schema = json_object_getn(json_object_get(object->schema, "properties"),
                                            (const char *)property.data, property.size_bytes);
    if (object->role == CEL_RESOURCE && string_equal(name, "metadata"))
        return object_new(compiler,
                          (struct cel_type){.name = path, .schema = schema, .role = CEL_METADATA});
    return type_of(compiler, schema, path, 0);
}
