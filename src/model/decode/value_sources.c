#include "value_sources.h"

#include <inttypes.h>
#include <string.h>

#include "base/buf.h"
#include "base/json_foreach.h"
#include "model/pod/config_refs.h"
#include "model/pod/huge_pages.h"
#include "model/pod/volume_type.h"

#define MODE_DEFAULT 0644

const char *const model_amount_names[] = {"limits.cpu",
                                          "requests.cpu",
                                          "limits.memory",
                                          "requests.memory",
                                          "limits.ephemeral-storage",
                                          "requests.ephemeral-storage",
                                          NULL};

/* --- one value --- */

static const struct {
    const char *path;
    enum model_value_source source;
} field_paths[] = {
    {"metadata.name", MODEL_VALUE_POD_NAME},
    {"metadata.namespace", MODEL_VALUE_POD_NAMESPACE},
    {"metadata.uid", MODEL_VALUE_POD_UID},
    {"metadata.labels", MODEL_VALUE_POD_LABELS},
    {"metadata.annotations", MODEL_VALUE_POD_ANNOTATIONS},
    {"spec.nodeName", MODEL_VALUE_NODE_NAME},
    {"spec.serviceAccountName", MODEL_VALUE_SERVICE_ACCOUNT},
    {"status.hostIP", MODEL_VALUE_HOST_IP},
    {"status.hostIPs", MODEL_VALUE_HOST_IP},
    {"status.podIP", MODEL_VALUE_POD_IP},
    {"status.podIPs", MODEL_VALUE_POD_IP},
};

/* Parses a path such as metadata.labels['key']. */
static bool decode_subscript(struct model_decoder *decoder, const char *path, const char *prefix,
                             const char **ret_key)
{
    size_t prefix_count = strlen(prefix), count = strlen(path);
    if (strncmp(path, prefix, prefix_count) != 0 || count < prefix_count + 2 ||
        strcmp(path + count - 2, "']") != 0)
        return false;
    *ret_key = model_arena_text(&decoder->arena, path + prefix_count, count - prefix_count - 2);
    return true;
}

static void decode_field(struct model_decoder *decoder, const char *path, struct model_value *value)
{
    for (size_t i = 0; i < sizeof(field_paths) / sizeof(field_paths[0]); i++) {
        if (strcmp(field_paths[i].path, path) == 0) {
            value->source = field_paths[i].source;
            return;
        }
    }
    if (decode_subscript(decoder, path, "metadata.labels['", &value->text))
        value->source = MODEL_VALUE_POD_LABEL;
    else if (decode_subscript(decoder, path, "metadata.annotations['", &value->text))
        value->source = MODEL_VALUE_POD_ANNOTATION;
    else
        model_decode_fail(decoder, "fieldPath");
}

static void decode_amount(struct model_decoder *decoder, const json_t *from,
                          struct model_value *value)
{
    value->source = MODEL_VALUE_AMOUNT;
    value->text = model_decode_text(decoder, from, "containerName");
    value->page_bytes =
        model_huge_page_bytes_of_amount(model_decode_text(decoder, from, "resource"));
    value->amount = value->page_bytes != 0 ? MODEL_AMOUNT_HUGE_PAGES
                                           : (enum model_amount_name)model_decode_choice(
                                                 decoder, from, "resource", model_amount_names, 0);
    bool is_cpu =
        value->amount == MODEL_AMOUNT_CPU_LIMIT || value->amount == MODEL_AMOUNT_CPU_REQUEST;
    value->divisor = is_cpu ? model_decode_cpu(decoder, from, "divisor")
                            : model_decode_whole(decoder, from, "divisor");
    if (value->divisor == 0)
        value->divisor = is_cpu ? 1000 : 1;
}

const char *model_decode_reference(struct model_decoder *decoder, const char *plural,
                                   const char *name)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s/%s", plural, name);
    const char *kept = model_arena_text(&decoder->arena, buf_text(&text), text.size_bytes);
    if (name[0] == '\0')
        model_decode_fail(decoder, "name");
    return kept;
}

struct model_value model_decode_value(struct model_decoder *decoder, const json_t *from)
{
    static const struct {
        const char *name, *plural;
    } objects[] = {{"configMapKeyRef", "configmaps"}, {"secretKeyRef", "secrets"}};
    struct model_value value = {.text = ""};
    const json_t *amount = model_decode_object(decoder, from, "resourceFieldRef");
    for (size_t i = 0; i < 2; i++) {
        const json_t *key = model_decode_object(decoder, from, objects[i].name);
        if (key == NULL)
            continue;
        value.source = MODEL_VALUE_KEY;
        value.text = model_decode_text(decoder, key, "key");
        value.object = model_decode_reference(decoder, objects[i].plural,
                                              model_decode_text(decoder, key, "name"));
        value.optional = model_decode_boolean(decoder, key, "optional", false);
        return value;
    }
    if (amount != NULL)
        decode_amount(decoder, amount, &value);
    else
        decode_field(
            decoder,
            model_decode_text(decoder, model_decode_object(decoder, from, "fieldRef"), "fieldPath"),
            &value);
    return value;
}

/* --- volumes --- */

/* The sources shared by file volumes and projected volumes. */
static const struct file_source {
    const char *name;
    const char *plural; /* "" for the downward API. */
    const char *object; /* The field of the volume that holds the ConfigMap or Secret name. */
} sources[] = {
    {"configMap", "configmaps", "name"},
    {"secret", "secrets", "secretName"},
    {"downwardAPI", "", NULL},
};
#define SOURCES_COUNT (sizeof(sources) / sizeof(sources[0]))

static struct model_volume_item decode_item(struct model_decoder *decoder, const json_t *json,
                                            const char *object, bool optional, uint32_t mode)
{
    struct model_volume_item item = {
        .path = model_decode_text(decoder, json, "path"),
        .mode = (uint32_t)model_decode_integer(decoder, json, "mode", mode, 0, 0777)};
    if (object == NULL)
        item.value = model_decode_value(decoder, json);
    else
        item.value = (struct model_value){.source = MODEL_VALUE_KEY,
                                          .text = model_decode_text(decoder, json, "key"),
                                          .object = object,
                                          .optional = optional};
    return item;
}

/* Appends the items of one source, or all keys of its object if it lists no items. `field` holds
 * the object's name. */
static void decode_source(struct model_decoder *decoder, const struct file_source *source,
                          const json_t *json, const char *field, uint32_t mode,
                          struct model_volume *volume, struct model_volume_item *items)
{
    const json_t *list = model_decode_list(decoder, json, "items");
    bool optional = model_decode_boolean(decoder, json, "optional", false);
    const char *object = NULL;
    if (source->plural[0] != '\0')
        object = model_decode_reference(decoder, source->plural,
                                        model_decode_text(decoder, json, field));
    volume->secret = volume->secret || strcmp(source->plural, "secrets") == 0;
    for (size_t i = 0; i < json_array_size(list); i++)
        items[volume->items_count++] =
            decode_item(decoder, model_decode_item(decoder, list, i), object, optional, mode);
    if (json_array_size(list) == 0 && object != NULL)
        items[volume->items_count++] = (struct model_volume_item){
            .mode = mode,
            .value = {
                .source = MODEL_VALUE_KEY, .text = "", .object = object, .optional = optional}};
}

/* Decodes a serviceAccountToken source. The pod's node creates the token
 * (model/pod/config_refs.h). */
static void decode_token(struct model_decoder *decoder, const json_t *json, uint32_t mode,
                         struct model_volume *volume, struct model_volume_item *items)
{
    buf_auto_t name = BUF_INIT;
    buf_printf(
        &name, MODEL_CONFIG_TOKENS "%" PRIu64 "/%s",
        (uint64_t)model_decode_integer(decoder, json, "expirationSeconds", 3600, 600, UINT32_MAX),
        model_decode_text(decoder, json, "audience"));
    items[volume->items_count++] = (struct model_volume_item){
        .path = model_decode_text(decoder, json, "path"),
        .mode = mode,
        .value = {.source = MODEL_VALUE_KEY,
                  .text = MODEL_CONFIG_TOKEN_KEY,
                  .object = model_arena_text(&decoder->arena, buf_text(&name), name.size_bytes)}};
    volume->secret = true;
}

/* Returns an upper bound for the number of items of one source. */
static size_t count_items(const json_t *source)
{
    return 1 + json_array_size(json_object_get(source, "items"));
}

static uint32_t decode_default_mode(struct model_decoder *decoder, const json_t *json)
{
    return (uint32_t)model_decode_integer(decoder, json, "defaultMode", MODE_DEFAULT, 0, 0777);
}

void model_decode_files(struct model_decoder *decoder, const json_t *json,
                        struct model_volume *volume)
{
    struct model_volume_item *items =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_volume_item, count_items(json));
    volume->items = items;
    volume->read_only = true;
    for (size_t i = 0; i < SOURCES_COUNT; i++)
        if (strcmp(sources[i].name, volume->type->name) == 0)
            decode_source(decoder, &sources[i], json, sources[i].object,
                          decode_default_mode(decoder, json), volume, items);
}

void model_decode_projected(struct model_decoder *decoder, const json_t *json,
                            struct model_volume *volume)
{
    const json_t *list = model_decode_list(decoder, json, "sources");
    const uint32_t mode = decode_default_mode(decoder, json);
    size_t count = 1;
    JSON_ARRAY_FOREACH (entry, list)
        for (size_t k = 0; k < SOURCES_COUNT; k++)
            count += count_items(json_object_get(entry, sources[k].name));
    struct model_volume_item *items =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_volume_item, count);
    volume->items = items;
    volume->read_only = true;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        const json_t *source = model_decode_object(decoder, item, "serviceAccountToken");
        if (source != NULL)
            decode_token(decoder, source, mode, volume, items);
        for (size_t k = 0; k < SOURCES_COUNT && source == NULL; k++)
            if ((source = model_decode_object(decoder, item, sources[k].name)) != NULL)
                decode_source(decoder, &sources[k], source, "name", mode, volume, items);
    }
}
