#include "model/object/backup_entry.h"

#include <string.h>

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/first_name.h"
#include "model/pod/qos.h"
#include "model/validation/node.h"

/* ---- Nodes */

struct node_merge {
    bool overwrites, has_changed;
    const json_t *node_name;
    struct buf *kept;
};

static bool describes_host(const char *name)
{
    static const char *const names[] = {
        "kubernetes.io/hostname", "kubernetes.io/os",           "kubernetes.io/arch",
        MODEL_LABEL_GPU_PRODUCT,  MODEL_LABEL_GPU_MEMORY,       MODEL_LABEL_GPU_COUNT,
        MODEL_LABEL_GPU_DRIVER,   MODEL_LABEL_GPU_DRIVER_MAJOR, MODEL_TAINT_MEMORY_PRESSURE};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (string_equal(names[i], name))
            return true;
    return false;
}

/* Returns true if the label or taint gets the `saved` value. `current` may be NULL. */
static bool takes_saved(struct node_merge *merge, const char *name, const json_t *current,
                        const json_t *saved)
{
    if (describes_host(name) || json_equal(current, saved))
        return false;
    /* The successor of a renamed node gets the pods that select its first name. */
    const bool is_default =
        string_equal(name, MODEL_LABEL_FIRST_NAME) && json_equal(current, merge->node_name);
    if (current != NULL && !is_default && !merge->overwrites) {
        buf_printf(merge->kept, "%s%s", merge->kept->size_bytes > 0 ? ", " : "", name);
        return false;
    }
    merge->has_changed = true;
    return true;
}

static size_t find_taint(const json_t *taints, const json_t *taint)
{
    size_t i = 0;
    while (i < json_array_size(taints) &&
           (!json_equal(field_at(json_array_get(taints, i), "key"), field_at(taint, "key")) ||
            !json_equal(field_at(json_array_get(taints, i), "effect"), field_at(taint, "effect"))))
        i++;
    return i;
}

bool model_entry_merge_node(json_t *node, const json_t *saved, bool overwrites, struct buf *kept)
{
    json_t *labels = field_at(node, "metadata.labels"), *taints = field_at(node, "spec.taints");
    struct node_merge merge = {.overwrites = overwrites,
                               .node_name = json_object_get(labels, "kubernetes.io/hostname"),
                               .kept = kept};
    JSON_OBJECT_FOREACH (name, value, field_at(saved, "metadata.labels"))
        if (takes_saved(&merge, name, json_object_get(labels, name), value))
            json_object_set(labels, name, value);
    JSON_ARRAY_FOREACH (taint, field_at(saved, "spec.taints")) {
        size_t at = find_taint(taints, taint);
        if (!takes_saved(&merge, field_text(taint, "key"), json_array_get(taints, at), taint))
            continue;
        json_array_remove(taints, at);
        json_array_append(taints, taint);
    }
    return merge.has_changed;
}

/* ---- Credentials */

bool model_entry_has_same_role(const json_t *credential, const json_t *other)
{
    return json_equal(field_at(credential, "role"), field_at(other, "role")) &&
           json_equal(field_at(credential, "namespace"), field_at(other, "namespace"));
}

json_t *model_entry_select_tokens(const json_t *credential, const json_t *other, bool are_shared)
{
    json_t *tokens = json_array();
    JSON_ARRAY_FOREACH (token, field_at(credential, "tokens"))
        if (json_list_has_value(field_at(other, "tokens"), token) == are_shared)
            json_array_append(tokens, token);
    return tokens;
}
