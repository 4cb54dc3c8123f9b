#include "src/api/kinds/cluster_roles.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/admission/request.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/changes/changes.h"
#include "src/api/kinds/implicit.h"
#include "src/api/lookup/lookup.h"

#define GROUP        "rbac.authorization.k8s.io"
#define PREFIX       "clusterroles." GROUP "//"
#define AGGREGATE_TO GROUP "/aggregate-to-"
/* The key in `api->rights` of the computed rules, by role name. */
#define COMPUTED "computed"
/* The key in `api->rights` of the store keys of the roles from which the computed rules come. */
#define SOURCES "sources"

/* ---- Built-in roles */

static const struct {
    const char *name;
    enum access_role level;
    /* NULL if the role has the rules of its level, and of the roles that are labeled for it. */
    const char *rules;
    const char *parent_label; /* Aggregates the role into the next higher one. May be NULL. */
} builtins[] = {
    {"cluster-admin", ACCESS_NOBODY,
     "[{\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],\"resources\":[\"*\"]},"
     "{\"verbs\":[\"*\"],\"nonResourceURLs\":[\"*\"]}]",
     NULL},
    {"admin", ACCESS_ADMIN, NULL, NULL},
    {"edit", ACCESS_EDIT, NULL, AGGREGATE_TO "admin"},
    {"view", ACCESS_VIEW, NULL, AGGREGATE_TO "edit"},
    {"system:auth-delegator", ACCESS_NOBODY,
     "[{\"verbs\":[\"create\"],\"apiGroups\":[\"authentication.k8s.io\"],"
     "\"resources\":[\"tokenreviews\"]},"
     "{\"verbs\":[\"create\"],\"apiGroups\":[\"authorization.k8s.io\"],"
     "\"resources\":[\"subjectaccessreviews\"]}]",
     NULL},
};
#define BUILTINS_COUNT ARRAY_LENGTH(builtins)

static size_t builtin_find(const char *name)
{
    size_t index = 0;
    while (index < BUILTINS_COUNT && !string_equal(builtins[index].name, name))
        index++;
    return index;
}

bool clusterroles_is_builtin(const char *name)
{
    return builtin_find(name) < BUILTINS_COUNT;
}

/* Returns the RBAC rules that correspond to the role within a namespace. */
static json_t *rules_of(enum access_role role)
{
    static const char *const verbs[] = {"get",    "list",  "watch",  "create",
                                        "update", "patch", "delete", "deletecollection"};
    const struct access_user user = {.role = role, .namespace_name = "x"};
    json_t *rules = json_array();
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        json_auto_t *permitted = json_array();
        for (size_t i = 0; i < ARRAY_LENGTH(verbs) && info->namespaced; i++) {
            const struct access_attrs attrs = {.verb = verbs[i],
                                               .group = info->group,
                                               .resource = info->plural,
                                               .subresource = "",
                                               .namespace_name = "x",
                                               .name = ""};
            if ((i < 3 || info->writable) && access_permits(&user, &attrs))
                json_array_append_new(permitted, json_string(verbs[i]));
        }
        if (json_array_size(permitted) > 0)
            json_array_append_new(rules,
                                  json_pack("{s:O, s:[s], s:[s]}", "verbs", permitted, "apiGroups",
                                            info->group, "resources", info->plural));
    }
    return rules;
}

/* Returns a built-in role without aggregated rules. A role with a level also selects itself, which
 * gives the level's rules to other roles that select the same label. */
static json_t *builtin_new(size_t index)
{
    const char *name = builtins[index].name;
    json_t *labels = json_pack("{s:s}", "kubernetes.io/bootstrapping", "rbac-defaults");
    json_t *role =
        json_pack("{s:s, s:s, s:{s:s, s:s, s:o}}", "apiVersion", GROUP "/v1", "kind", "ClusterRole",
                  "metadata", "name", name, "resourceVersion", "1", "labels", labels);
    char label[64];
    if (builtins[index].rules != NULL) {
        json_object_set_new(role, "rules", json_loads(builtins[index].rules, 0, NULL));
        return role;
    }
    TEXT_FORMAT(label, AGGREGATE_TO "%s", name);
    json_object_set_new(labels, label, json_string("true"));
    if (builtins[index].parent_label != NULL)
        json_object_set_new(labels, builtins[index].parent_label, json_string("true"));
    json_object_set_new(role, "rules", rules_of(builtins[index].level));
    json_object_set_new(
        role, "aggregationRule",
        json_pack("{s:[{s:{s:s}}]}", "clusterRoleSelectors", "matchLabels", label, "true"));
    return role;
}

/* ---- Aggregation */

static json_t *rights_of(struct api *api)
{
    if (api->rights == NULL)
        api->rights = json_object();
    return api->rights;
}

/* Returns the cached JSON of a ClusterRole, which is valid until the object changes. */
static json_t *clusterrole_parsed(struct api *api, const struct store_object *object)
{
    if (json_object_get(rights_of(api), object->key) == NULL) {
        json_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
        json_object_set_new(api->rights, object->key, json != NULL ? json : json_null());
    }
    return json_object_get(api->rights, object->key);
}

static bool selects(const json_t *role, const json_t *other)
{
    JSON_ARRAY_FOREACH (selector, field_at(role, "aggregationRule.clusterRoleSelectors"))
        if (model_label_selector_matches(selector, field_at(other, "metadata.labels")))
            return true;
    return false;
}

/* Returns `role`, followed by every role that it selects, directly or through other roles. With
 * `is_reversed`, those that select it follow instead. */
static json_t *follow_selectors(struct api *api, json_t *role, bool is_reversed)
{
    json_t *others = json_array();
    json_t *selected = json_pack("[O]", role);
    for (size_t i = 0; i < BUILTINS_COUNT; i++)
        json_array_append_new(others, builtin_new(i));
    CORE_OBJECTS_FOREACH (object, api->host.core, PREFIX)
        json_array_append(others, clusterrole_parsed(api, object));
    JSON_ARRAY_FOREACH (known, selected) {
        bool continues = is_reversed || json_object_get(known, "aggregationRule") != NULL;
        for (size_t j = 0; continues && j < json_array_size(others);) {
            json_t *other = json_array_get(others, j);
            if (!(is_reversed ? selects(other, known) : selects(known, other))) {
                j++;
                continue;
            }
            json_array_append(selected, other);
            json_array_remove(others, j);
        }
    }
    json_decref(others);
    return selected;
}

/* Appends the rules that are not yet in `seen`, a set of serialized rules. */
static void add_new_rules(const json_t *more, json_t *seen, json_t *rules)
{
    JSON_ARRAY_FOREACH (item, more) {
        char *text = json_dump_text(item, JSON_COMPACT | JSON_SORT_KEYS);
        if (text != NULL && json_object_get(seen, text) == NULL) {
            json_object_set_new(seen, text, json_true());
            json_array_append(rules, item);
        }
        free(text);
    }
}

/* Returns the rules of the roles that `role` selects. The stored rules of an aggregated role do not
 * count. A built-in role gets no rules from another, because its level already includes them. */
static json_t *aggregate(struct api *api, json_t *role)
{
    json_t *selected = follow_selectors(api, role, false), *seen = json_object(),
           *rules = json_array();
    bool for_builtin = clusterroles_is_builtin(field_text(role, "metadata.name"));
    for (size_t i = 1; i < json_array_size(selected); i++) {
        const json_t *source = json_array_get(selected, i);
        if (clusterroles_is_builtin(field_text(source, "metadata.name"))
                ? !for_builtin
                : json_object_get(source, "aggregationRule") == NULL)
            add_new_rules(json_object_get(source, "rules"), seen, rules);
    }
    json_decref(seen);
    json_decref(selected);
    return rules;
}

json_t *clusterroles_rules(struct api *api, json_t *role)
{
    return json_object_get(role, "aggregationRule") != NULL
               ? aggregate(api, role)
               : json_incref(json_object_get(role, "rules"));
}

json_t *clusterroles_including(struct api *api, json_t *role)
{
    return follow_selectors(api, role, true);
}

/* ---- Permissions */

static json_t *computed_rules(struct api *api)
{
    if (json_object_get(rights_of(api), COMPUTED) == NULL)
        json_object_set_new(api->rights, COMPUTED, json_object());
    return json_object_get(api->rights, COMPUTED);
}

/* Returns a new set of the keys of the stored roles from which a role gets its rules. */
static json_t *find_sources(struct api *api, const char *name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const size_t builtin = builtin_find(name);
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_clusterrole, "", name);
    json_auto_t *role = builtin < BUILTINS_COUNT ? builtin_new(builtin)
                        : object != NULL         ? json_incref(clusterrole_parsed(api, object))
                                                 : NULL;
    json_auto_t *roles = json_object_get(role, "aggregationRule") != NULL
                             ? follow_selectors(api, role, false)
                             : json_pack("[O*]", role);
    json_t *keys = json_object();
    JSON_ARRAY_FOREACH (source, roles) {
        TEXT_FORMAT(key, PREFIX "%s", field_text(source, "metadata.name"));
        if (!clusterroles_is_builtin(field_text(source, "metadata.name")))
            json_object_set_new(keys, key, json_true());
    }
    return keys;
}

/* Many bindings can refer to one aggregated role, so its sources are computed only once. */
void clusterroles_add_sources(struct api *api, const char *name, json_t *keys)
{
    if (json_object_get(rights_of(api), SOURCES) == NULL)
        json_object_set_new(api->rights, SOURCES, json_object());
    json_t *sources = json_object_get(api->rights, SOURCES);
    if (json_object_get(sources, name) == NULL)
        json_object_set_new(sources, name, find_sources(api, name));
    json_object_update(keys, json_object_get(sources, name));
}

void clusterroles_forget(struct api *api, const char *key)
{
    json_object_del(api->rights, key);
    json_object_del(api->rights, SOURCES);
    json_object_del(api->rights, COMPUTED);
}

bool clusterroles_resolve(struct api *api, const char *name, struct role *ret_role)
{
    size_t builtin = builtin_find(name);
    const struct store_object *object = NULL;
    if (builtin == BUILTINS_COUNT &&
        (object = lookup_get(api->host.core, &model_kind_clusterrole, "", name)) == NULL)
        return false;
    json_t *computed = computed_rules(api);
    if (json_object_get(computed, name) == NULL) {
        json_auto_t *role = builtin < BUILTINS_COUNT ? builtin_new(builtin)
                                                     : json_incref(clusterrole_parsed(api, object));
        json_object_set_new(computed, name, clusterroles_rules(api, role));
    }
    *ret_role =
        (struct role){.level = builtin < BUILTINS_COUNT ? builtins[builtin].level : ACCESS_NOBODY,
                      .rules = json_object_get(computed, name)};
    return true;
}

bool rbac_role_key(const json_t *binding, const char *namespace_name,
                   char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const bool is_local = !string_equal(field_text(binding, "roleRef.kind"), "ClusterRole");
    struct model_key key;
    if (!model_key_set(&key, is_local ? MODEL_KIND_ROLE : MODEL_KIND_CLUSTERROLE,
                       is_local ? namespace_name : "", field_text(binding, "roleRef.name")))
        return false;
    model_key_format(&key, ret_key);
    return true;
}

bool roles_find_computed(struct api *api, const char *key, struct role *ret_role)
{
    struct model_key parsed;
    if (string_has_prefix(key, PREFIX))
        return clusterroles_resolve(api, key + strlen(PREFIX), ret_role);
    if (!model_key_parse(key, &parsed))
        return false;
    const struct resource_path path = {&model_kind_role, parsed.namespace_name, parsed.name, NULL};
    if (!implicit_exists(api, &path))
        return false;
    if (json_object_get(rights_of(api), key) == NULL)
        json_object_set_new(api->rights, key, implicit_present(api, &path));
    *ret_role = (struct role){.rules = json_object_get(json_object_get(api->rights, key), "rules")};
    return true;
}

/* ---- Presenting ClusterRoles */

static json_t *aggregated_rules(struct api *api, const json_t *json)
{
    struct role role;
    return clusterroles_resolve(api, field_text(json, "metadata.name"), &role) && role.rules != NULL
               ? json_deep_copy(role.rules)
               : json_array();
}

void clusterroles_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    if (json_object_get(json, "aggregationRule") != NULL)
        json_object_set_new(json, "rules", aggregated_rules(api, json));
}

static json_t *present_builtin(struct api *api, size_t index)
{
    json_t *role = builtin_new(index);
    json_auto_t *more = builtins[index].rules == NULL ? aggregated_rules(api, role) : NULL;
    json_array_extend(json_object_get(role, "rules"), more);
    return role;
}

bool clusterroles_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                       list_item add, void *context)
{
    size_t first = cursor->after[0] != '\0' ? builtin_find(cursor->after) + 1 : 0;
    for (size_t i = first; cursor->part == 0 && i < BUILTINS_COUNT; i++) {
        if (!add(context, present_builtin(api, i)))
            return false;
        TEXT_COPY(cursor->after, builtins[i].name);
    }
    if (cursor->part == 0)
        list_next_part(cursor);
    return objects_each(api, &model_kind_clusterrole, namespace_name, cursor, add, context);
}

json_t *clusterroles_find(struct api *api, const char *namespace_name, const char *name)
{
    size_t builtin = builtin_find(name);
    if (builtin < BUILTINS_COUNT)
        return present_builtin(api, builtin);
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_clusterrole, "", name);
    return object != NULL ? present_object(api, object, &model_kind_clusterrole) : NULL;
}

/* Any change of a role may change the rules of the aggregated roles. */
void clusterroles_note_change(struct api *api, const char *key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    CORE_OBJECTS_FOREACH (object, api->host.core, PREFIX)
        if (json_object_get(clusterrole_parsed(api, object), "aggregationRule") != NULL)
            change_note(api, object->key, EFFECT_CHANGED, (struct bytes){.data = NULL});
    for (size_t i = 0; i < BUILTINS_COUNT; i++) {
        TEXT_FORMAT(text, PREFIX "%s", builtins[i].name);
        if (builtins[i].rules == NULL)
            change_note(api, text, EFFECT_CHANGED, (struct bytes){.data = NULL});
    }
}
