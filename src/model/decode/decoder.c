#include "decoder.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "encoding/json/json.h"
#include "model/encoding/json_slice.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"
#include "validation/formats.h"

const char *const model_protocol_names[] = {"TCP", "UDP", "SCTP", NULL};

void model_decode_fail(struct model_decoder *decoder, const char *what)
{
    if (decoder->invalid_field[0] == '\0')
        snprintf(decoder->invalid_field, sizeof(decoder->invalid_field), "%s",
                 what[0] != '\0' ? what : "a key");
}

const char *model_decode_text(struct model_decoder *decoder, const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    if (value == NULL)
        return "";
    if (!json_is_string(value)) {
        model_decode_fail(decoder, key);
        return "";
    }
    return model_arena_text(&decoder->arena, json_text(value), json_string_length(value));
}

int64_t model_decode_integer(struct model_decoder *decoder, const json_t *object, const char *key,
                             int64_t missing, int64_t min, int64_t max)
{
    const json_t *value = json_object_get(object, key);
    if (value == NULL)
        return missing;
    int64_t number = json_integer_value(value);
    if (!json_is_integer(value) || number < min || number > max) {
        model_decode_fail(decoder, key);
        return missing;
    }
    return number;
}

bool model_decode_boolean(struct model_decoder *decoder, const json_t *object, const char *key,
                          bool missing)
{
    const json_t *value = json_object_get(object, key);
    if (value == NULL)
        return missing;
    if (!json_is_boolean(value))
        model_decode_fail(decoder, key);
    return json_is_true(value);
}

int model_decode_choice(struct model_decoder *decoder, const json_t *object, const char *key,
                        const char *const *values, int missing)
{
    const json_t *value = json_object_get(object, key);
    if (value == NULL)
        return missing;
    for (int i = 0; json_is_string(value) && values[i] != NULL; i++)
        if (strcmp(values[i], json_text(value)) == 0)
            return i;
    model_decode_fail(decoder, key);
    return missing;
}

json_t *model_decode_list(struct model_decoder *decoder, const json_t *object, const char *key)
{
    json_t *value = json_object_get(object, key);
    if (value != NULL && !json_is_array(value))
        model_decode_fail(decoder, key);
    return value; /* jansson treats NULL as an empty list. */
}

json_t *model_decode_object(struct model_decoder *decoder, const json_t *object, const char *key)
{
    json_t *value = json_object_get(object, key);
    if (value != NULL && !json_is_object(value))
        model_decode_fail(decoder, key);
    return value;
}

json_t *model_decode_item(struct model_decoder *decoder, const json_t *list, size_t index)
{
    json_t *item = json_array_get(list, index);
    if (!json_is_object(item))
        model_decode_fail(decoder, "a list item");
    return item;
}

static int compare_pairs(const void *a, const void *b)
{
    return strcmp(((const struct model_pair *)a)->key, ((const struct model_pair *)b)->key);
}

struct model_pairs model_decode_pairs(struct model_decoder *decoder, const json_t *object,
                                      const char *key)
{
    json_t *map = model_decode_object(decoder, object, key);
    size_t count = json_object_size(map);
    if (count == 0)
        return (struct model_pairs){.items = NULL};
    struct model_pair *pairs = MODEL_ARENA_ARRAY(&decoder->arena, struct model_pair, count);
    size_t i = 0;
    JSON_OBJECT_FOREACH (name, value, map) {
        pairs[i].key = model_arena_text(&decoder->arena, name, strlen(name));
        pairs[i++].value = model_decode_text(decoder, map, name);
    }
    /* Keys are unique, so the result is deterministic. */
    qsort(pairs, count, sizeof(pairs[0]), compare_pairs);
    return (struct model_pairs){.items = pairs, .count = count};
}

const struct kube_label_selector *model_decode_selector(struct model_decoder *decoder,
                                                        const json_t *object, const char *key)
{
    KUBE_LOCAL_TREE(label_selector, selector, model_decode_object(decoder, object, key));
    if (selector->invalid_field != NULL)
        model_decode_fail(decoder, selector->invalid_field);
    return KUBE_COPY(&decoder->arena, selector);
}

uint64_t model_decode_whole(struct model_decoder *decoder, const json_t *map, const char *key)
{
    const json_t *value = json_object_get(map, key);
    uint64_t whole = 0;
    if (value != NULL &&
        (!json_is_string(value) ||
         model_quantity_parse_whole(json_text(value), &whole) != MODEL_QUANTITY_OK))
        model_decode_fail(decoder, key);
    return whole;
}

size_t model_count_ports(const json_t *containers)
{
    size_t total = 0;
    JSON_ARRAY_FOREACH (container, containers)
        total += json_array_size(json_object_get(container, "ports"));
    return total;
}

json_t *model_pod_template(const struct model_kind_info *info, json_t *root)
{
    if (info->pod_keys == NULL)
        return NULL;
    for (const char *const *key = info->pod_keys; *key != NULL; key++)
        root = json_object_get(root, *key);
    return root;
}

int model_decode_begin(struct bytes canonical, struct model_decoder *ret_decoder, json_t **ret_root,
                       enum model_kind *ret_kind, json_t **ret_template, struct error *error)
{
    model_json_prepare();
    json_t *root = slice_parse_hollow(canonical, true);
    if (root == NULL)
        return error_set(error, ERROR_CORRUPT, "the stored object is not valid JSON");
    const char *api_version = model_json_text(root, "apiVersion");
    const char *kind = model_json_text(root, "kind");
    const struct model_kind_info *info =
        api_version != NULL && kind != NULL ? model_kind_find_api(api_version, kind) : NULL;
    json_t *template = info != NULL ? model_pod_template(info, root) : NULL;
    if (template == NULL || !json_is_object(json_object_get(template, "spec"))) {
        json_decref(root);
        return error_set(error, ERROR_CORRUPT, "the stored object has no pod template");
    }
    *ret_decoder = (struct model_decoder){.invalid_field = ""};
    *ret_root = root;
    *ret_kind = info->kind;
    *ret_template = template;
    return 0;
}

int model_decode_end(struct model_decoder *decoder, struct error *error)
{
    if (decoder->invalid_field[0] == '\0')
        return 0;
    model_arena_free(decoder->arena.chunks);
    return error_set(error, ERROR_CORRUPT, "stored object is corrupt: %s is invalid",
                     decoder->invalid_field);
}
