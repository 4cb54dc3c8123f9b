#include "src/model/decode/value_sources.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "model/pod/config_refs.h"

const char *model_arena_join(struct model_arena *arena, const char *first, const char *second)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s%s", first, second);
    return model_arena_text(arena, buf_text(&text), text.size_bytes);
}

struct file_list {
    struct model_arena *arena;
    struct model_volume_item *items;
    size_t count;
};

/* Adds the listed keys of an object, or all its keys if none is listed. */
static void add_keys(struct file_list *list, const char *prefix, const char *name, bool optional,
                     struct kube_key_to_path_list keys, uint32_t mode)
{
    struct model_value value = {
        .object = model_arena_join(list->arena, prefix, name), .key = "", .optional = optional};
    if (keys.count == 0)
        list->items[list->count++] = (struct model_volume_item){NULL, mode, value};
    KUBE_FOREACH (key, keys) {
        value.key = key->key;
        list->items[list->count++] =
            (struct model_volume_item){key->path, key->has_mode ? key->mode : mode, value};
    }
}

static void add_fields(struct file_list *list, struct kube_downward_api_volume_file_list files,
                       uint32_t mode)
{
    KUBE_FOREACH (file, files)
        list->items[list->count++] = (struct model_volume_item){
            file->path, file->has_mode ? file->mode : mode,
            model_downward_value(file->field_ref, file->resource_field_ref)};
}

/* The pod's node creates the token (model/pod/config_refs.h). */
static void add_token(struct file_list *list,
                      const struct kube_service_account_token_projection *token, uint32_t mode)
{
    char prefix[64];
    TEXT_FORMAT(prefix, MODEL_CONFIG_TOKENS "%" PRIu64 "/", token->expiration_seconds);
    const struct model_value value = {.object =
                                          model_arena_join(list->arena, prefix, token->audience),
                                      .key = MODEL_CONFIG_TOKEN_KEY};
    list->items[list->count++] = (struct model_volume_item){token->path, mode, value};
}

static void add_projection(struct file_list *list, const struct kube_volume_projection *source,
                           uint32_t mode)
{
    const struct kube_config_map_projection *map = source->config_map;
    const struct kube_secret_projection *secret = source->secret;
    if (source->service_account_token->is_set)
        add_token(list, source->service_account_token, mode);
    else if (map->is_set)
        add_keys(list, "configmaps/", map->name, map->optional, map->items, mode);
    else if (secret->is_set)
        add_keys(list, "secrets/", secret->name, secret->optional, secret->items, mode);
    else
        add_fields(list, source->downward_api->items, mode);
}

void model_decode_files(struct model_arena *arena, const struct kube_volume *source,
                        struct model_volume *volume)
{
    const struct kube_config_map_volume_source *map = source->config_map;
    const struct kube_secret_volume_source *secret = source->secret;
    size_t count_max =
        1 + map->items.count + secret->items.count + source->downward_api->items.count;
    KUBE_FOREACH (part, source->projected->sources)
        count_max += 1 + part->config_map->items.count + part->secret->items.count +
                     part->downward_api->items.count;
    struct file_list list = {arena, MODEL_ARENA_ARRAY(arena, struct model_volume_item, count_max),
                             0};
    if (map->is_set)
        add_keys(&list, "configmaps/", map->name, map->optional, map->items, map->default_mode);
    else if (secret->is_set)
        add_keys(&list, "secrets/", secret->secret_name, secret->optional, secret->items,
                 secret->default_mode);
    add_fields(&list, source->downward_api->items, source->downward_api->default_mode);
    volume->secret = secret->is_set;
    KUBE_FOREACH (part, source->projected->sources) {
        add_projection(&list, part, source->projected->default_mode);
        volume->secret |= part->secret->is_set || part->service_account_token->is_set;
    }
    volume->items = list.items;
    volume->items_count = list.count;
    volume->read_only = true;
}
