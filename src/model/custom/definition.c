#include "model/custom/definition.h"

#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"

/* Parses the spec, but skips the schemas. */
static json_t *parse_spec(struct bytes body)
{
    const struct bytes spec = slice_member(body, "spec"), versions = slice_member(spec, "versions");
    struct bytes item, rest = spec;
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < MODEL_VERSIONS_MAX && (item = slice_item(versions, i)).size_bytes > 0;
         i++) {
        const struct bytes schema = slice_member(item, "schema");
        if (schema.size_bytes == 0)
            continue;
        buf_append(&text, rest.data, (size_t)(schema.data - rest.data));
        buf_append_text(&text, "null");
        rest.size_bytes -= (size_t)(schema.data - rest.data) + schema.size_bytes;
        rest.data = schema.data + schema.size_bytes;
    }
    buf_append(&text, rest.data, rest.size_bytes);
    return slice_parse(bytes_of_buf(&text));
}

static void list_selectable(struct model_custom_version *version)
{
    const json_t *fields = json_object_get(version->spec, "selectableFields");
    for (size_t i = 0; i < json_array_size(fields) && i < MODEL_SELECTABLE_MAX; i++) {
        const char *path = field_text(json_array_get(fields, i), "jsonPath");
        version->selectable[i] = path + (path[0] == '.');
    }
}

static void version_init(struct model_definition *definition, const json_t *spec,
                         struct model_custom_version *version)
{
    const json_t *names = json_object_get(definition->spec, "names");
    struct model_kind_info *info = &version->info;
    struct buf api_version = BUF_INIT;
    *info = model_kind_custom;
    info->custom = version;
    info->key_type = definition->key_type;
    info->group = field_text(definition->spec, "group");
    info->version = field_text(spec, "name");
    info->name = field_text(names, "kind");
    info->plural = field_text(names, "plural");
    info->singular = field_text(names, "singular");
    info->namespaced = string_equal(field_text(definition->spec, "scope"), "Namespaced");
    info->scalable = field_at(spec, "subresources.scale") != NULL;
    info->selectable = version->selectable;
    buf_printf(&api_version, "%s/%s", info->group, info->version);
    info->api_version = version->api_version = (char *)buf_take(&api_version, &(size_t){0});
    version->definition = definition;
    version->spec = spec;
    list_selectable(version);
    version->is_served = field_true(spec, "served");
    version->has_status = field_at(spec, "subresources.status") != NULL;
    if (field_true(spec, "storage"))
        definition->storage = version;
}

bool model_definition_init(struct bytes body, struct model_definition *ret_definition)
{
    struct model_definition *definition = ret_definition;
    *definition = (struct model_definition){.spec = parse_spec(body)};
    const json_t *versions = json_object_get(definition->spec, "versions");
    const char *group = field_text(definition->spec, "group");
    if (json_array_size(versions) <= MODEL_VERSIONS_MAX && model_group_is_custom(group))
        definition->versions_count = json_array_size(versions);
    (void)model_key_type(group, field_text(definition->spec, "names.kind"), definition->key_type);
    definition->webhook = field_at(definition->spec, "conversion.webhook.clientConfig");
    definition->versions =
        MEM_NEW_ARRAY(struct model_custom_version, definition->versions_count + 1);
    for (size_t i = 0; i < definition->versions_count; i++)
        version_init(definition, json_array_get(versions, i), &definition->versions[i]);
    if (definition->storage != NULL)
        return true;
    model_definition_fini(definition);
    return false;
}

void model_definition_fini(struct model_definition *definition)
{
    for (size_t i = 0; i < definition->versions_count; i++) {
        model_custom_unload_schema(&definition->versions[i]);
        mem_free(definition->versions[i].api_version);
    }
    mem_free(definition->versions);
    json_decref(definition->spec);
}

struct model_custom_version *model_definition_version(const struct model_definition *definition,
                                                      const char *name)
{
    for (size_t i = 0; i < definition->versions_count; i++)
        if (definition->versions[i].is_served &&
            string_equal(definition->versions[i].info.version, name))
            return &definition->versions[i];
    return NULL;
}

struct model_custom_version *model_definition_api_version(const struct model_definition *definition,
                                                          const char *api_version)
{
    for (size_t i = 0; i < definition->versions_count; i++)
        if (string_equal(definition->versions[i].api_version, api_version))
            return &definition->versions[i];
    return NULL;
}

struct bytes model_definition_schema(struct bytes body, const char *version)
{
    const struct bytes versions = slice_member(slice_from_member(body, "spec"), "versions");
    char name[MODEL_NAMESPACE_CHARS_MAX + 1];
    struct bytes item;
    for (size_t i = 0; i < MODEL_VERSIONS_MAX && (item = slice_item(versions, i)).size_bytes > 0;
         i++)
        if (slice_text(slice_member(item, "name"), name, sizeof(name)) &&
            string_equal(name, version))
            return slice_member(slice_from_member(item, "schema"), "openAPIV3Schema");
    return (struct bytes){.data = NULL};
}

bool model_definition_key_type(struct bytes body,
                               char ret_text[static MODEL_KEY_TYPE_CHARS_MAX + 1])
{
    const struct bytes spec = slice_member(body, "spec");
    char group[MODEL_NAME_CHARS_MAX + 1], kind[MODEL_NAME_CHARS_MAX + 1];
    if (!slice_text(slice_member(spec, "group"), group, sizeof(group)) ||
        !slice_text(slice_member(slice_from_member(spec, "names"), "kind"), kind, sizeof(kind)))
        return false;
    (void)model_key_type(group, kind, ret_text);
    return true;
}

/* ---- The order of versions */

struct rank {
    long stage; /* 3 for GA, 2 for beta, 1 for alpha, and 0 for any other form. */
    long major, minor;
};

static struct rank rank_of(const char *name)
{
    struct rank rank = {.stage = 3};
    char *end = NULL;
    if (name[0] != 'v' || !is_digit(name[1]))
        return (struct rank){.stage = 0};
    rank.major = strtol(name + 1, &end, 10);
    const size_t length = string_has_prefix(end, "alpha")  ? 5
                          : string_has_prefix(end, "beta") ? 4
                                                           : 0;
    if (length > 0 && is_digit(end[length])) {
        rank.stage = end[0] == 'a' ? 1 : 2;
        rank.minor = strtol(end + length, &end, 10);
    }
    return *end == '\0' ? rank : (struct rank){.stage = 0};
}

int model_version_compare(const char *a, const char *b)
{
    const struct rank left = rank_of(a), right = rank_of(b);
    if (left.stage != right.stage)
        return left.stage > right.stage ? -1 : 1;
    if (left.major != right.major)
        return left.major > right.major ? -1 : 1;
    if (left.minor != right.minor)
        return left.minor > right.minor ? -1 : 1;
    return strcmp(a, b);
}
