/* Tracks a stage's layers and history, and builds its image configuration. */
#include <stdint.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/features/builds/agent/builder/build_internal.h"

void tree_fini(struct tree *tree)
{
    image_strings_fini(&tree->directories);
    json_decref(tree->layers);
    json_decref(tree->diff_ids);
    json_decref(tree->history);
    mem_free(tree->created);
}

static void set_created(struct tree *tree, const json_t *text)
{
    const char *created = json_string_value(text);
    if (created == NULL)
        return;
    mem_free(tree->created);
    tree->created = mem_strdup(created);
}

static void extend_chain(struct tree *tree, const char *diff_id)
{
    char text[2 * IMAGE_DIGEST_BYTES_MAX];
    int length = snprintf(text, sizeof(text), "%s %s", tree->chain, diff_id);
    digest_of(text, (size_t)length, tree->chain);
}

/* Returns a copy of a base image's history without cache keys. The image that is built on it would
 * otherwise vouch for keys that the base's author has chosen. */
static json_t *strip_cache_keys(const json_t *history)
{
    json_t *stripped = json_deep_copy(history);
    JSON_ARRAY_FOREACH (entry, stripped)
        if (string_has_prefix(json_text(json_object_get(entry, "comment")), CACHE_COMMENT_PREFIX))
            json_object_del(entry, "comment");
    return stripped;
}

/* Returns the image history, with one entry per layer. Generates one if the base image's history is
 * incomplete. */
static json_t *history_of(const json_t *config, size_t layers_count)
{
    json_t *history = json_object_get(config, "history");
    size_t count = 0;
    JSON_ARRAY_FOREACH (item, history)
        count += !json_is_true(json_object_get(item, "empty_layer"));
    if (count == layers_count && json_is_array(history))
        return strip_cache_keys(history);
    history = json_array();
    for (size_t i = 0; i < layers_count; i++)
        json_array_append_new(history, json_pack("{s:s}", "created_by", "base image"));
    return history;
}

void tree_begin_from_image(struct tree *tree, const struct base *base)
{
    const struct image_strings *lowerdirs = &base->image->lowerdirs;
    const json_t *diff_ids = json_object_get(json_object_get(base->config, "rootfs"), "diff_ids");
    for (size_t i = lowerdirs->count; i > 0; i--)
        image_strings_add(&tree->directories, lowerdirs->items[i - 1]);
    tree->layers = json_copy(json_object_get(base->manifest, "layers"));
    tree->diff_ids = json_copy((json_t *)(uintptr_t)diff_ids);
    tree->history = history_of(base->config, json_array_size(diff_ids));
    JSON_ARRAY_FOREACH (diff_id, diff_ids)
        extend_chain(tree, json_text(diff_id));
    set_created(tree, json_object_get(base->config, "created"));
}

static void begin_from(struct tree *tree, const struct tree *parent)
{
    for (size_t i = 0; i < parent->directories.count; i++)
        image_strings_add(&tree->directories, parent->directories.items[i]);
    tree->layers = json_copy(parent->layers);
    tree->diff_ids = json_copy(parent->diff_ids);
    tree->history = json_copy(parent->history);
    tree->created = parent->created != NULL ? mem_strdup(parent->created) : NULL;
    tree->created_count = parent->created_count;
    memcpy(tree->chain, parent->chain, sizeof(tree->chain));
}

void stage_begin(const struct build *build, struct stage *stage)
{
    if (stage->parent >= 0) {
        begin_from(&stage->tree, &build->stages[stage->parent].tree);
    } else if (stage->base != NULL) {
        begin_from(&stage->tree, &stage->base->tree);
    } else {
        stage->tree.layers = json_array();
        stage->tree.diff_ids = json_array();
        stage->tree.history = json_array();
    }
}

/* Equal layers share one directory in the store, as those of any two steps that change nothing do.
 * overlayfs rejects a directory that is listed twice (ELOOP). The upper copy would hide everything
 * in the lower one, so the lower one is left out. */
static void put_on_top(struct image_strings *directories, const char *directory)
{
    struct image_strings stacked = {};
    for (size_t i = 0; i < directories->count; i++)
        if (!string_equal(directories->items[i], directory))
            image_strings_add(&stacked, directories->items[i]);
    image_strings_add(&stacked, directory);
    image_strings_fini(directories);
    *directories = stacked;
}

void tree_add_layer(struct tree *tree, const char *directory, json_t *layer, const char *diff_id,
                    json_t *history)
{
    put_on_top(&tree->directories, directory);
    json_array_append(tree->layers, layer);
    json_array_append_new(tree->diff_ids, json_string(diff_id));
    json_array_append_new(tree->history, history);
    set_created(tree, json_object_get(history, "created"));
    extend_chain(tree, diff_id);
}

void tree_add_empty_step(struct tree *tree, const struct step *step)
{
    json_t *entry =
        json_pack("{s:s, s:b}", "created_by", step->instruction->source, "empty_layer", 1);
    if (tree->created != NULL)
        json_object_set_new(entry, "created", json_string(tree->created));
    json_array_append_new(tree->history, entry);
}

json_t *stage_document(const struct stage *stage)
{
    const struct tree *tree = &stage->tree;
    json_t *document = json_copy(stage->config);
    json_object_set_new(document, "rootfs",
                        json_pack("{s:s, s:O}", "type", "layers", "diff_ids", tree->diff_ids));
    json_object_set(document, "history", tree->history);
    if (tree->created != NULL)
        json_object_set_new(document, "created", json_string(tree->created));
    return document;
}
