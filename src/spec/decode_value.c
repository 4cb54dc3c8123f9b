#include "decode_value.h"

#include <inttypes.h>
#include <string.h>

#include "base/buf.h"
#include "spec/config.h"
#include "spec/quantity.h"

#define MODE_DEFAULT 0644

const char *const spec_amount_names[] = {"limits.cpu",
                                         "requests.cpu",
                                         "limits.memory",
                                         "requests.memory",
                                         "limits.ephemeral-storage",
                                         "requests.ephemeral-storage",
                                         NULL};

/* --- one value --- */

static const struct {
    const char *path;
    enum spec_value_source source;
} field_paths[] = {
    {"metadata.name", SPEC_VALUE_POD_NAME},
    {"metadata.namespace", SPEC_VALUE_POD_NAMESPACE},
    {"metadata.uid", SPEC_VALUE_POD_UID},
    {"metadata.labels", SPEC_VALUE_POD_LABELS},
    {"metadata.annotations", SPEC_VALUE_POD_ANNOTATIONS},
    {"spec.nodeName", SPEC_VALUE_NODE_NAME},
    {"spec.serviceAccountName", SPEC_VALUE_SERVICE_ACCOUNT},
    {"status.hostIP", SPEC_VALUE_HOST_IP},
    {"status.hostIPs", SPEC_VALUE_HOST_IP},
    {"status.podIP", SPEC_VALUE_POD_IP},
    {"status.podIPs", SPEC_VALUE_POD_IP},
};

/* Parses a path such as metadata.labels['key']. */
static bool decode_subscript(struct spec_decoder *decoder, const char *path, const char *prefix,
                             const char **ret_key)
{
    size_t prefix_count = strlen(prefix), count = strlen(path);
    if (strncmp(path, prefix, prefix_count) != 0 || count < prefix_count + 2 ||
        strcmp(path + count - 2, "']") != 0)
        return false;
    *ret_key = spec_arena_text(&decoder->arena, path + prefix_count, count - prefix_count - 2);
    return true;
}

static void decode_field(struct spec_decoder *decoder, const char *path, struct spec_value *value)
{
    for (size_t i = 0; i < sizeof(field_paths) / sizeof(field_paths[0]); i++) {
        if (strcmp(field_paths[i].path, path) == 0) {
            value->source = field_paths[i].source;
            return;
        }
    }
    if (decode_subscript(decoder, path, "metadata.labels['", &value->text))
        value->source = SPEC_VALUE_POD_LABEL;
    else if (decode_subscript(decoder, path, "metadata.annotations['", &value->text))
        value->source = SPEC_VALUE_POD_ANNOTATION;
    else
        spec_decode_fail(decoder, "fieldPath");
}

static void decode_amount(struct spec_decoder *decoder, const json_t *from,
                          struct spec_value *value)
{
    value->source = SPEC_VALUE_AMOUNT;
    value->text = spec_decode_text(decoder, from, "containerName");
    value->amount =
        (enum spec_amount_name)spec_decode_choice(decoder, from, "resource", spec_amount_names, 0);
    bool is_cpu =
        value->amount == SPEC_AMOUNT_CPU_LIMIT || value->amount == SPEC_AMOUNT_CPU_REQUEST;
    value->divisor = is_cpu ? spec_decode_cpu(decoder, from, "divisor")
                            : spec_decode_whole(decoder, from, "divisor");
    if (value->divisor == 0)
        value->divisor = is_cpu ? 1000 : 1;
}

const char *spec_decode_reference(struct spec_decoder *decoder, const char *plural,
                                  const char *name)
{
    struct buf text = BUF_INIT;
    buf_printf(&text, "%s/%s", plural, name);
    const char *kept = spec_arena_text(&decoder->arena, buf_text(&text), text.size_bytes);
    buf_fini(&text);
    if (name[0] == '\0')
        spec_decode_fail(decoder, "name");
    return kept;
}

struct spec_value spec_decode_value(struct spec_decoder *decoder, const json_t *from)
{
    static const struct {
        const char *name, *plural;
    } objects[] = {{"configMapKeyRef", "configmaps"}, {"secretKeyRef", "secrets"}};
    struct spec_value value = {.text = ""};
    const json_t *amount = spec_decode_object(decoder, from, "resourceFieldRef");
    for (size_t i = 0; i < 2; i++) {
        const json_t *key = spec_decode_object(decoder, from, objects[i].name);
        if (key == NULL)
            continue;
        value.source = SPEC_VALUE_KEY;
        value.text = spec_decode_text(decoder, key, "key");
        value.object = spec_decode_reference(decoder, objects[i].plural,
                                             spec_decode_text(decoder, key, "name"));
        value.optional = spec_decode_boolean(decoder, key, "optional", false);
        return value;
    }
    if (amount != NULL)
        decode_amount(decoder, amount, &value);
    else
        decode_field(
            decoder,
            spec_decode_text(decoder, spec_decode_object(decoder, from, "fieldRef"), "fieldPath"),
            &value);
    return value;
}

/* --- volumes --- */

/* The sources shared by file volumes and projected volumes. */
static const struct {
    const char *name;
    const char *plural; /* "" for the downward API. */
    const char *object; /* The volume field that names the object. */
} sources[] = {
    {"configMap", "configmaps", "name"},
    {"secret", "secrets", "secretName"},
    {"downwardAPI", "", NULL},
};
#define SOURCES_COUNT (sizeof(sources) / sizeof(sources[0]))

static struct spec_volume_item decode_item(struct spec_decoder *decoder, const json_t *json,
                                           const char *object, bool optional, uint32_t mode)
{
    struct spec_volume_item item = {
        .path = spec_decode_text(decoder, json, "path"),
        .mode = (uint32_t)spec_decode_integer(decoder, json, "mode", mode, 0, 0777)};
    if (object == NULL)
        item.value = spec_decode_value(decoder, json);
    else
        item.value = (struct spec_value){.source = SPEC_VALUE_KEY,
                                         .text = spec_decode_text(decoder, json, "key"),
                                         .object = object,
                                         .optional = optional};
    return item;
}

/* Appends the items of one source, or all keys of its object if it lists no items. */
static void decode_source(struct spec_decoder *decoder, const json_t *json, const char *object,
                          uint32_t mode, struct spec_volume_item *items, size_t *count)
{
    const json_t *list = spec_decode_list(decoder, json, "items");
    bool optional = spec_decode_boolean(decoder, json, "optional", false);
    for (size_t i = 0; i < json_array_size(list); i++)
        items[(*count)++] =
            decode_item(decoder, spec_decode_item(decoder, list, i), object, optional, mode);
    if (json_array_size(list) == 0 && object != NULL)
        items[(*count)++] = (struct spec_volume_item){
            .mode = mode,
            .value = {
                .source = SPEC_VALUE_KEY, .text = "", .object = object, .optional = optional}};
}

/* The token itself is created on the node that runs the pod (spec/config.h). */
static void decode_token(struct spec_decoder *decoder, const json_t *json, uint32_t mode,
                         struct spec_volume *volume, struct spec_volume_item *items)
{
    struct buf name = BUF_INIT;
    buf_printf(
        &name, SPEC_CONFIG_TOKENS "%" PRIu64 "/%s",
        (uint64_t)spec_decode_integer(decoder, json, "expirationSeconds", 3600, 600, UINT32_MAX),
        spec_decode_text(decoder, json, "audience"));
    items[volume->items_count++] = (struct spec_volume_item){
        .path = spec_decode_text(decoder, json, "path"),
        .mode = mode,
        .value = {.source = SPEC_VALUE_KEY,
                  .text = SPEC_CONFIG_TOKEN_KEY,
                  .object = spec_arena_text(&decoder->arena, buf_text(&name), name.size_bytes)}};
    volume->secret = true;
    buf_fini(&name);
}

/* Decodes the source in `json`. Returns false if there is none. */
static bool decode_sources(struct spec_decoder *decoder, const json_t *json, bool projected,
                           uint32_t mode, struct spec_volume *volume,
                           struct spec_volume_item *items)
{
    const json_t *token = spec_decode_object(decoder, json, "serviceAccountToken");
    if (projected && token != NULL) {
        decode_token(decoder, token, mode, volume, items);
        return true;
    }
    for (size_t i = 0; i < SOURCES_COUNT; i++) {
        const json_t *source = spec_decode_object(decoder, json, sources[i].name);
        if (source == NULL)
            continue;
        const char *field = projected ? "name" : sources[i].object;
        const char *object = NULL;
        if (sources[i].plural[0] != '\0')
            object = spec_decode_reference(decoder, sources[i].plural,
                                           spec_decode_text(decoder, source, field));
        volume->secret = volume->secret || strcmp(sources[i].plural, "secrets") == 0;
        if (!projected)
            mode = (uint32_t)spec_decode_integer(decoder, source, "defaultMode", mode, 0, 0777);
        decode_source(decoder, source, object, mode, items, &volume->items_count);
        return true;
    }
    return false;
}

static size_t count_items(struct spec_decoder *decoder, const json_t *json)
{
    size_t count = 0;
    for (size_t i = 0; i < SOURCES_COUNT; i++)
        count += 1 + json_array_size(spec_decode_list(
                         decoder, spec_decode_object(decoder, json, sources[i].name), "items"));
    return count;
}

bool spec_decode_files(struct spec_decoder *decoder, const json_t *json, struct spec_volume *volume)
{
    const json_t *projected = spec_decode_object(decoder, json, "projected");
    const json_t *list = spec_decode_list(decoder, projected, "sources");
    size_t count = count_items(decoder, json);
    for (size_t i = 0; i < json_array_size(list); i++)
        count += count_items(decoder, json_array_get(list, i));
    struct spec_volume_item *items =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_volume_item, count);
    uint32_t mode =
        (uint32_t)spec_decode_integer(decoder, projected, "defaultMode", MODE_DEFAULT, 0, 0777);
    volume->items = items;
    if (projected == NULL)
        return decode_sources(decoder, json, false, mode, volume, items);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (!decode_sources(decoder, spec_decode_item(decoder, list, i), true, mode, volume, items))
            spec_decode_fail(decoder, "sources");
    return true;
}
