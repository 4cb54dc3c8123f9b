/* Prevents privilege escalation through roles and bindings. As in Kubernetes, users may grant the
 * permissions that they hold. Granting more requires the verb "escalate" or "bind". */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/kube/kubernetes.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/rbac.h"
#include "src/api/request/routes.h"
#include "src/api/strategies/strategies.h"

/* The work of checking an action against the user's own role. */
#define ACTION_WORK 32
/* A name that no rule can list, because it is not UTF-8. Only a wildcard or a level matches it. */
#define UNLISTED "\xff"
/* No namespace has this name, so only permissions in all namespaces apply to it. */
#define EVERY_NAMESPACE "*"

/* ---- Comparing permissions */

struct comparison {
    struct api_request *request;
    uint64_t work_max;
    const char *namespace_name; /* Where the permissions would apply; "" for the whole cluster. */
    struct buf missing;         /* Describes the first permission that the user does not hold. */
};

static bool holds(struct comparison *comparison, const struct access_attrs *attrs)
{
    struct api_request *request = comparison->request;
    const size_t size_bytes = strlen(attrs->verb) + strlen(attrs->group) + strlen(attrs->name) +
                              strlen(attrs->subresource) +
                              strlen(attrs->path != NULL ? attrs->path : attrs->resource);
    if (rbac_index_charge(request->api, ACTION_WORK + size_bytes / 4) <= comparison->work_max)
        return rbac_may_grant(request->api, &request->user, comparison->namespace_name, attrs);
    buf_append_text(&comparison->missing, "the rules are too many to compare; stopped at ");
    return false;
}

static bool is_namespaced(const char *group, const char *resource)
{
    MODEL_KINDS_FOREACH (info)
        if (string_equal(info->plural, resource) && string_equal(info->group, group))
            return info->namespaced;
    return false;
}

/* Checks one action. `attrs.resource` may include a subresource, as in a rule. */
static bool holds_action(struct comparison *comparison, struct access_attrs attrs)
{
    const char *whole = attrs.resource, *slash = strchr(whole, '/');
    buf_auto_t resource = BUF_INIT;
    buf_append(&resource, whole,
               slash != NULL && slash[1] != '\0' ? (size_t)(slash - whole) : strlen(whole));
    attrs.resource = buf_text(&resource);
    attrs.subresource = slash != NULL ? slash + 1 : "";
    attrs.namespace_name = comparison->namespace_name;
    if (attrs.namespace_name[0] == '\0' && is_namespaced(attrs.group, attrs.resource))
        attrs.namespace_name = EVERY_NAMESPACE;
    bool held = holds(comparison, &attrs);
    if (!held)
        buf_printf(&comparison->missing,
                   "{APIGroups:[\"%.100s\"], Resources:[\"%.100s\"], Verbs:[\"%.100s\"]}",
                   attrs.group, whole, attrs.verb);
    return held;
}

static bool holds_path(struct comparison *comparison, const char *verb, const char *path)
{
    bool is_pattern = string_equal(verb, "*") || strchr(path, '*') != NULL;
    const struct access_attrs attrs = {
        .verb = verb,
        .path = path,
        .rule = is_pattern ? RULE_UNSERVED : route_rule_of(comparison->request->api, verb, path),
        .group = "",
        .subresource = "",
        .namespace_name = "",
        .name = ""};
    /* Charge the budget for the route lookup above. */
    (void)rbac_index_charge(comparison->request->api, 8 * strlen(path) + 256);
    bool held = holds(comparison, &attrs);
    if (!held)
        buf_printf(&comparison->missing, "{NonResourceURLs:[\"%.100s\"], Verbs:[\"%.100s\"]}", path,
                   verb);
    return held;
}

static const char *text_at(const json_t *list, uint64_t index)
{
    return json_text(json_array_get(list, (size_t)index));
}

/* Checks every combination of the rule's groups, resources and names, and every path. */
static bool holds_verb(struct comparison *comparison, const json_t *rule, const char *verb)
{
    const json_t *groups = json_object_get(rule, "apiGroups");
    const json_t *resources = json_object_get(rule, "resources");
    const json_t *names = json_object_get(rule, "resourceNames");
    const json_t *paths = json_object_get(rule, "nonResourceURLs");
    uint64_t groups_count = json_array_size(groups), resources_count = json_array_size(resources);
    uint64_t names_count = json_array_size(names) > 0 ? json_array_size(names) : 1;
    for (uint64_t i = 0; i < groups_count * resources_count * names_count; i++) {
        const struct access_attrs attrs = {
            .verb = verb,
            .group = text_at(groups, i % groups_count),
            .resource = text_at(resources, i / groups_count % resources_count),
            .name = text_at(names, i / groups_count / resources_count)};
        if (!holds_action(comparison, attrs))
            return false;
    }
    for (size_t i = 0; i < json_array_size(paths); i++)
        if (!holds_path(comparison, verb, text_at(paths, i)))
            return false;
    return true;
}

static bool holds_rules(struct comparison *comparison, const json_t *rules)
{
    JSON_ARRAY_FOREACH (rule, rules) {
        const json_t *verbs = json_object_get(rule, "verbs");
        for (size_t j = 0; j < json_array_size(verbs); j++)
            if (!holds_verb(comparison, rule, text_at(verbs, j)))
                return false;
    }
    return true;
}

/* A level covers resources and subresources that no rule names, so the user needs the same level or
 * a wildcard rule. */
static bool holds_level(struct comparison *comparison, enum access_role level)
{
    static const struct {
        enum access_role level;
        const char *verb;
    } verbs[] = {{ACCESS_VIEW, "get"},
                 {ACCESS_VIEW, "list"},
                 {ACCESS_VIEW, "watch"},
                 {ACCESS_EDIT, UNLISTED}};
    bool everywhere = comparison->namespace_name[0] == '\0', held = true;
    struct access_attrs attrs = {.group = UNLISTED,
                                 .resource = UNLISTED,
                                 .subresource = "",
                                 .namespace_name =
                                     everywhere ? EVERY_NAMESPACE : comparison->namespace_name,
                                 .name = ""};
    for (size_t i = 0; i < ARRAY_LENGTH(verbs) && verbs[i].level <= level; i++) {
        attrs.verb = verbs[i].verb;
        held = held && holds(comparison, &attrs);
    }
    if (level == ACCESS_ADMIN) {
        attrs.group = model_kind_role.group;
        attrs.resource = model_kind_role.plural;
        held = held && holds(comparison, &attrs);
    }
    if (level != ACCESS_NOBODY && everywhere) {
        attrs = (struct access_attrs){"get", UNLISTED, RULE_CLUSTER_VIEWER, "", NULL, "", "", ""};
        held = held && holds(comparison, &attrs);
    }
    if (!held)
        buf_printf(&comparison->missing, "the built-in role %s", access_role_name(level));
    return held;
}

/* Sends an error response and returns false unless the user holds all permissions of `role`. `need`
 * says what would lift this restriction. */
static bool holds_role(struct api_request *request, const struct model_key *key,
                       const struct role *role, const char *need)
{
    const struct model_kind_info *kind = model_kind_info(key->kind);
    struct comparison comparison = {.request = request,
                                    .work_max = rbac_index_charge(request->api, 0) + RBAC_WORK_MAX,
                                    .namespace_name = key->namespace_name};
    bool held = holds_level(&comparison, role->level) && holds_rules(&comparison, role->rules);
    if (!held)
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s.%s \"%s\" is forbidden: user \"%s\" is attempting to grant RBAC "
                        "permissions not currently held: %s; this requires %s",
                        kind->plural, kind->group, key->name, request->user.name,
                        buf_text(&comparison.missing), need);
    buf_fini(&comparison.missing);
    return held;
}

/* Returns the part of the rule that writes a status by name, as a new reference, or NULL. */
static json_t *status_part(const json_t *rule)
{
    const json_t *verbs = json_object_get(rule, "verbs");
    const json_t *resources = json_object_get(rule, "resources");
    json_t *writes = json_array(), *statuses = json_array(), *part = NULL;
    for (size_t i = 0; i < json_array_size(verbs); i++)
        if (access_writes_status(
                &(struct access_attrs){.verb = text_at(verbs, i), .subresource = "status"}))
            json_array_append(writes, json_array_get(verbs, i));
    for (size_t i = 0; i < json_array_size(resources); i++) {
        const char *slash = strchr(text_at(resources, i), '/');
        if (slash != NULL && string_equal(slash, "/status"))
            json_array_append(statuses, json_array_get(resources, i));
    }
    if (json_array_size(statuses) > 0)
        part = json_pack("{s:O, s:O, s:O*, s:O*}", "verbs", writes, "resources", statuses,
                         "apiGroups", json_object_get(rule, "apiGroups"), "resourceNames",
                         json_object_get(rule, "resourceNames"));
    json_decref(statuses);
    json_decref(writes);
    return part;
}

/* Returns the part of the rule that names groups of custom resources, as a new reference, or NULL.
 */
static json_t *custom_part(json_t *rule)
{
    const json_t *groups = json_object_get(rule, "apiGroups");
    json_t *custom = json_array(), *part = NULL;
    for (size_t i = 0; i < json_array_size(groups); i++)
        if (model_group_is_custom(text_at(groups, i)))
            json_array_append(custom, json_array_get(groups, i));
    if (json_array_size(custom) > 0) {
        part = json_copy(rule);
        json_object_set(part, "apiGroups", custom);
    }
    json_decref(custom);
    return part;
}

/* A namespace's administrator has "escalate" and "bind" there, but may neither write a status nor
 * use a custom resource. So in a namespace those verbs do not cover the rules that do. Only a
 * cluster administrator can add rules to a built-in role. Sends an error response and returns false
 * on denial. */
static bool holds_reserved_rules(struct api_request *request, const struct model_key *key,
                                 const struct role *role)
{
    if (key->namespace_name[0] == '\0' || role->level != ACCESS_NOBODY ||
        access_is_owner(&request->user))
        return true;
    json_auto_t *rules = json_array();
    JSON_ARRAY_FOREACH (rule, role->rules) {
        json_array_append_new(rules, status_part(rule));
        json_array_append_new(rules, custom_part(rule));
    }
    return holds_role(request, key, &(struct role){.rules = rules}, "a cluster administrator");
}

/* ---- Admission */

static bool may(struct api_request *request, const char *verb, const struct model_kind_info *kind,
                const char *namespace_name, const char *name)
{
    const struct access_attrs attrs = {.verb = verb,
                                       .group = kind->group,
                                       .resource = kind->plural,
                                       .subresource = "",
                                       .namespace_name = namespace_name,
                                       .name = name};
    return access_may(request->api, &request->user, &attrs);
}

static bool outgrows_limit(size_t used, size_t before, size_t after, size_t max)
{
    return after > before && used + (after - before) > max;
}

/* Rejects a write that grows the objects of its kind and namespace beyond their limit. The limit of
 * the cluster scope does not apply to cluster administrators. */
static bool fits_rbac_limit(struct api_request *request, const struct model_object *object)
{
    const struct model_key *key = &object->key;
    const struct model_kind_info *kind = model_kind_info(key->kind);
    if (!kind->namespaced && access_is_owner(&request->user))
        return true;
    const struct store_object *stored = core_get(request->api->host.core, MODEL_KEY_TEXT(key));
    const struct rbac_usage max = rbac_usage_max(kind);
    const struct rbac_usage used = rbac_index_usage(request->api, kind, key->namespace_name);
    const struct rbac_usage before =
        stored != NULL ? rbac_usage_of(stored->body) : (struct rbac_usage){.size_bytes = 0};
    const struct rbac_usage after = rbac_usage_of(model_object_body(object));
    if (!outgrows_limit(used.size_bytes, before.size_bytes, after.size_bytes, max.size_bytes) &&
        !outgrows_limit(used.items_count, before.items_count, after.items_count, max.items_count))
        return true;
    respond_failure(request, 403, "Forbidden", NULL,
                    "%s.%s \"%s\" is forbidden: the %s of a %s are limited to %zu MiB and %zu "
                    "%s in total; delete unused ones",
                    kind->plural, kind->group, key->name, kind->plural,
                    kind->namespaced ? "namespace" : "cluster", max.size_bytes >> 20,
                    max.items_count,
                    strstr(kind->plural, "bindings") != NULL ? "objects" : "rules");
    return false;
}

/* `role` is NULL if it does not exist. */
static bool may_bind(struct api_request *request, const struct model_key *key,
                     const json_t *binding, const struct role *role)
{
    const char *namespace_name = key->namespace_name, *name = field_text(binding, "roleRef.name");
    const struct model_kind_info *kind =
        model_kind_find_api(model_kind_role.api_version, field_text(binding, "roleRef.kind"));
    const bool exists = role != NULL;
    /* Apart from those rules, a RoleBinding grants at most what a namespace administrator has. A
     * user who can write and bind any Role in the namespace can already grant those permissions. */
    if (may(request, "bind", kind, namespace_name, name) ||
        (namespace_name[0] != '\0' && (exists || kind->namespaced) &&
         may(request, "escalate", &model_kind_role, namespace_name, "") &&
         may(request, "bind", &model_kind_role, namespace_name, "")))
        return !exists || holds_reserved_rules(request, key, role);
    if (exists)
        return holds_role(request, key, role, "the verb \"bind\"");
    respond_not_found(request, kind, name);
    return false;
}

static enum rules_power power_of_role(const struct role *role)
{
    return role->level >= ACCESS_EDIT ? RULES_WRITE : rules_power_of(role->rules);
}

bool escalation_allows_binding(struct api_request *request, const struct model_object *object)
{
    json_auto_t *binding = model_stored_parse(object->canonical, object->size_bytes);
    json_auto_t *stored = NULL;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct role role;
    bool exists = rbac_role_key(binding, object->key.namespace_name, key);
    if (exists && !roles_find_computed(request->api, key, &role)) {
        const struct store_object *found = core_get(request->api->host.core, key);
        stored = found != NULL ? model_body_parse(found->body) : NULL;
        role = (struct role){.rules = json_object_get(stored, "rules")};
        exists = stored != NULL;
    }
    const enum rules_power power = exists ? power_of_role(&role) : RULES_READ;
    return may_bind(request, &object->key, binding, exists ? &role : NULL) &&
           fits_rbac_limit(request, object) && subjects_admit(request, object, binding, power);
}

/* A role without rules may have lost them to a deletion, which is not checked. */
static bool role_has_power(struct api *api, const char *name, enum rules_power power)
{
    struct role role;
    return clusterroles_resolve(api, name, &role) &&
           (role.level != ACCESS_NOBODY || json_array_size(role.rules) > 0) &&
           power_of_role(&role) >= power;
}

/* Widening a ClusterRole is like binding it, and the roles that aggregate it. Pods that are running
 * would gain its rights at once. */
static bool bindings_allow_role(struct api_request *request, const struct model_object *object,
                                json_t *json)
{
    json_auto_t *widened = json_object();
    json_auto_t *rules = clusterroles_rules(request->api, json);
    json_auto_t *roles = clusterroles_including(request->api, json);
    const enum rules_power power = rules_power_of(rules);
    JSON_ARRAY_FOREACH (role, roles)
        if (!role_has_power(request->api, field_text(role, "metadata.name"), power))
            json_object_set_new(widened, field_text(role, "metadata.name"), json_true());
    if (json_object_size(widened) == 0)
        return true;
    CORE_OBJECTS_FOREACH (stored, request->api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_clusterrolebinding, "")) {
        if (json_object_get(widened, KUBE_OF(cluster_role_binding, stored)->role_ref->name) == NULL)
            continue;
        json_auto_t *binding = model_body_parse(stored->body);
        if (!subjects_admit(request, object, binding, power))
            return false;
    }
    return true;
}

bool escalation_allows_role(struct api_request *request, const struct model_object *object)
{
    const struct model_key *key = &object->key;
    json_auto_t *json = model_stored_parse(object->canonical, object->size_bytes);
    struct role role = {.rules = json_object_get(json, "rules")};
    bool aggregates = json_object_get(json, "aggregationRule") != NULL;
    if (aggregates) /* The role may come to include any rule. */
        (void)clusterroles_resolve(request->api, "cluster-admin", &role);
    bool allowed =
        may(request, "escalate", model_kind_info(key->kind), key->namespace_name, key->name)
            ? holds_reserved_rules(request, key, &role)
            : holds_role(request, key, &role, "the verb \"escalate\"");
    return allowed && fits_rbac_limit(request, object) &&
           (key->namespace_name[0] != '\0' || bindings_allow_role(request, object, json));
}
