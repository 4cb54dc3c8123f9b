/* Computes field sets from documents, and removes fields from them. Lists the atomic types. */
#include "src/model/patch/fields.h"

#include <stdint.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_writer.h"
#include "src/model/encoding/json/json.h"
#include "src/model/patch/field_set.h"
#include "src/model/patch/list_index.h"
#include "src/model/schema/tables.h"

/* ---- The schema */

/* The Kubernetes types that are marked +structType=atomic. */
static const char *const atomic_types[] = {
    "ConfigMapKeySelector",
    "LabelSelector",
    "LocalObjectReference",
    "NodeSelector",
    "ObjectFieldSelector",
    "ObjectReference",
    "OwnerReference",
    "ResourceFieldSelector",
    "RoleRef",
    "ScopeSelector",
    "SecretKeySelector",
    "SecretReference",
    "ServiceBackendPort",
    "TypedLocalObjectReference",
    "Variable",
};

/* The members of an untyped value, one for each level of nesting. Deeper values are atomic, which
 * keeps a set within MODEL_DEPTH_MAX. */
static const struct model_schema_field untyped[3] = {{.type = MODEL_TYPE_ANY}};

/* The claimRef of a PersistentVolume is the only field that overrides its type. */
static bool has_atomic_type(const struct model_schema_field *field)
{
    const char *type = field->object->name;
    for (size_t i = 0; i < ARRAY_LENGTH(atomic_types); i++)
        if (type[0] == atomic_types[i][0] && string_equal(type, atomic_types[i]))
            return field->name == NULL || !string_equal(field->name, "claimRef");
    return false;
}

/* Returns the kind of a well-formed value of the field. */
static enum fields_kind declared_kind(const struct model_schema_field *field)
{
    if (field == NULL || field->atomic)
        return FIELDS_WHOLE;
    if (field->shape == MODEL_SHAPE_LIST) {
        bool has_keys =
            field->merge_key != NULL && (field->object != NULL || field->merge_key[0] == '\0');
        return has_keys ? FIELDS_LIST : FIELDS_WHOLE;
    }
    bool has_members =
        field->shape == MODEL_SHAPE_MAP ||
        (field->object != NULL ? !has_atomic_type(field) : field->type == MODEL_TYPE_ANY);
    return has_members ? FIELDS_MAP : FIELDS_WHOLE;
}

enum fields_kind fields_kind_of(const struct model_schema_field *field, const json_t *value)
{
    if (!json_is_object(value) && !json_is_array(value) && !json_is_null(value))
        return FIELDS_WHOLE;
    enum fields_kind kind = declared_kind(field);
    bool fits = kind == FIELDS_MAP ? json_is_object(value) : json_is_array(value);
    /* A null stands for an empty value, if the schema says of which type. */
    return fits || (json_is_null(value) && kind != FIELDS_WHOLE && field->type != MODEL_TYPE_ANY)
               ? kind
               : FIELDS_WHOLE;
}

const struct model_schema_field *fields_member(const struct model_schema_field *field,
                                               const char *name)
{
    if (field->shape == MODEL_SHAPE_MAP)
        return NULL;
    if (field->object != NULL) {
        const struct model_schema_field *member = model_schema_find(field->object, name);
        return member != NULL ? member : model_schema_find(field->object, MODEL_OTHER_FIELDS);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(untyped); i++)
        if (field == &untyped[i])
            return i + 1 < ARRAY_LENGTH(untyped) ? &untyped[i + 1] : NULL;
    return &untyped[0];
}

struct model_schema_field fields_item(const struct model_schema_field *field)
{
    return (struct model_schema_field){.type = field->type, .object = field->object};
}

struct model_schema_field fields_root(const struct model_schema_object *schema)
{
    return (struct model_schema_field){.type = MODEL_TYPE_OBJECT, .object = schema};
}

/* Returns the item's keys as a new reference, such as {"containerPort": 80, "protocol": "TCP"}. */
static json_t *keys_of(const struct model_schema_field *field, const json_t *item)
{
    json_t *keys = model_json_require(json_object());
    const char *name = NULL;
    for (size_t i = 0; (name = list_key_name(field, i)) != NULL; i++) {
        json_t *value = list_item_key(item, name);
        value = value != NULL ? json_incref(value) : list_key_default(field, name);
        if (value != NULL)
            model_json_put(keys, name, value);
    }
    return keys;
}

/* Formats the path element of a list item in `name`, and returns it. */
static const char *item_name(const struct model_schema_field *field, json_t *item, struct buf *name)
{
    json_auto_t *keys = field->object != NULL ? keys_of(field, item) : json_incref(item);
    buf_clear(name);
    buf_append_text(name, field->object != NULL ? "k:" : "v:");
    model_json_write_sorted(keys, name);
    return buf_text(name);
}

/* ---- Computing sets from documents */

enum selection { SELECT_LISTED, SELECT_CHANGED, SELECT_ADDED };

struct walk {
    enum selection selection;
    struct buf name; /* Scratch space for one path element. */
};

static json_t *select_value(struct walk *walk, const json_t *before, json_t *after,
                            const struct model_schema_field *field);

static void select_members(struct walk *walk, json_t *set, const json_t *before, json_t *after,
                           const struct model_schema_field *field)
{
    JSON_OBJECT_FOREACH (key, value, after) {
        json_t *child =
            select_value(walk, json_object_get(before, key), value, fields_member(field, key));
        if (child == NULL)
            continue;
        buf_clear(&walk->name);
        buf_append_text(&walk->name, "f:");
        buf_append_text(&walk->name, key);
        model_json_put(set, buf_text(&walk->name), child);
    }
}

static void select_items(struct walk *walk, json_t *set, const json_t *before, json_t *after,
                         const struct model_schema_field *field)
{
    const struct model_schema_field single = fields_item(field);
    struct list_index index;
    list_index_init(&index, before, field, LIST_KEYS_ALL);
    for (size_t i = 0; i < json_array_size(after); i++) {
        json_t *item = json_array_get(after, i);
        if (json_equal(json_array_get(before, i), item))
            continue;
        const json_t *old = json_array_get(before, list_index_find(&index, item));
        json_t *child = select_value(walk, old, item, &single);
        if (child != NULL && fieldset_settle(child, old == NULL || fieldset_is_member(child)))
            model_json_put(set, item_name(field, item, &walk->name), child);
    }
    list_index_fini(&index);
}

/* Returns the node of the value in the set, or NULL if nothing in it is selected. */
static json_t *select_value(struct walk *walk, const json_t *before, json_t *after,
                            const struct model_schema_field *field)
{
    if (json_equal(before, after))
        return NULL;
    enum fields_kind kind = fields_kind_of(field, after);
    json_t *set = model_json_require(json_object());
    bool is_member = before == NULL;
    if (kind == FIELDS_WHOLE)
        is_member = is_member || walk->selection != SELECT_ADDED;
    else if (walk->selection == SELECT_LISTED)
        is_member = json_is_null(after) || (kind == FIELDS_MAP && json_object_size(after) == 0) ||
                    (field->name != NULL && string_equal(field->name, MODEL_OTHER_FIELDS));
    if (kind == FIELDS_MAP)
        select_members(walk, set, before, after, field);
    else if (kind == FIELDS_LIST)
        select_items(walk, set, before, after, field);
    if (fieldset_settle(set, is_member))
        return set;
    json_decref(set);
    return NULL;
}

static json_t *select_document(enum selection selection, const json_t *before, json_t *after,
                               const struct model_schema_object *schema)
{
    const struct model_schema_field root = fields_root(schema);
    struct walk walk = {.selection = selection, .name = BUF_INIT};
    json_t *set = model_json_require(json_object());
    select_members(&walk, set, before, after, &root);
    buf_fini(&walk.name);
    return set;
}

json_t *fields_listed(json_t *config, const struct model_schema_object *schema)
{
    return select_document(SELECT_LISTED, NULL, config, schema);
}

json_t *fields_changed(const json_t *before, json_t *after,
                       const struct model_schema_object *schema)
{
    return select_document(SELECT_CHANGED, before, after, schema);
}

json_t *fields_added(const json_t *before, json_t *after, const struct model_schema_object *schema)
{
    return select_document(SELECT_ADDED, before, after, schema);
}

/* ---- Removing fields from a document */

static void prune_value(json_t *value, json_t *dropped, json_t *kept,
                        const struct model_schema_field *field);

static void prune_members(json_t *object, json_t *dropped, json_t *kept,
                          const struct model_schema_field *field)
{
    JSON_OBJECT_FOREACH (name, child, dropped) {
        if (!string_has_prefix(name, "f:"))
            continue;
        if (json_object_get(kept, name) == NULL)
            json_object_del(object, name + 2);
        else
            prune_value(json_object_get(object, name + 2), child, json_object_get(kept, name),
                        fields_member(field, name + 2));
    }
}

static void prune_items(json_t *list, json_t *dropped, json_t *kept,
                        const struct model_schema_field *field)
{
    const struct model_schema_field single = fields_item(field);
    json_auto_t *remaining = model_json_require(json_array());
    buf_auto_t text = BUF_INIT;
    JSON_ARRAY_FOREACH (item, list) {
        const char *name = item_name(field, item, &text);
        json_t *ours = json_object_get(dropped, name), *theirs = json_object_get(kept, name);
        if (fieldset_is_member(ours) && !fieldset_is_member(theirs))
            continue;
        prune_value(item, ours, theirs, &single);
        model_json_push(remaining, json_incref(item));
    }
    json_array_clear(list);
    json_array_extend(list, remaining);
}

static void prune_value(json_t *value, json_t *dropped, json_t *kept,
                        const struct model_schema_field *field)
{
    enum fields_kind kind = json_equal(dropped, kept) ? FIELDS_WHOLE : fields_kind_of(field, value);
    if (kind == FIELDS_MAP)
        prune_members(value, dropped, kept, field);
    else if (kind == FIELDS_LIST)
        prune_items(value, dropped, kept, field);
}

void fields_prune(json_t *document, json_t *dropped, json_t *kept,
                  const struct model_schema_object *schema)
{
    const struct model_schema_field root = fields_root(schema);
    prune_members(document, dropped, kept, &root);
}

/* ---- Sets that were recorded with another schema */

static void collapse(json_t *node, const struct model_schema_field *field)
{
    if (field == NULL || json_object_size(node) == 0)
        return;
    const struct model_schema_field single = fields_item(field);
    enum fields_kind kind = declared_kind(field);
    if (kind == FIELDS_WHOLE)
        json_object_clear(node);
    JSON_OBJECT_FOREACH (name, child, node) {
        if (kind == FIELDS_LIST)
            collapse(child, &single);
        else if (string_has_prefix(name, "f:"))
            collapse(child, fields_member(field, name + 2));
    }
}

void fields_collapse(json_t *set, const struct model_schema_object *schema)
{
    const struct model_schema_field root = fields_root(schema);
    collapse(set, &root);
}
