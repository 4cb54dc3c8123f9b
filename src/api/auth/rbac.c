#include "rbac.h"
#include "kinds/kinds.h"

#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/ascii.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"

#define GROUP                 "rbac.authorization.k8s.io"
#define ROLES                 "roles." GROUP "/"
#define CLUSTER_ROLES         "clusterroles." GROUP "/"
#define ROLE_BINDINGS         "rolebindings." GROUP "/"
#define CLUSTER_ROLE_BINDINGS "clusterrolebindings." GROUP "/"
#define EVERYONE              "system:authenticated"

/* ---- Cache of parsed roles and bindings */

static const char *const prefixes[] = {ROLES, CLUSTER_ROLES, ROLE_BINDINGS, CLUSTER_ROLE_BINDINGS};

bool rbac_note(struct api *api, struct bytes key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        size_t length = strlen(prefixes[i]);
        if (key.size_bytes <= length || key.size_bytes >= sizeof(text) ||
            memcmp(key.data, prefixes[i], length) != 0)
            continue;
        memcpy(text, key.data, key.size_bytes);
        text[key.size_bytes] = '\0';
        (void)json_object_del(api->rights, text);
        return true;
    }
    return false;
}

static const json_t *parsed(struct api *api, const struct core_object *object)
{
    if (api->rights == NULL)
        api->rights = json_object();
    json_t *json = json_object_get(api->rights, object->key);
    if (json != NULL)
        return json;
    json = model_stored_parse(object->body.data, object->body.size_bytes);
    (void)json_object_set_new(api->rights, object->key, json != NULL ? json : json_null());
    return json_object_get(api->rights, object->key);
}

/* ---- Rules */

static bool lists(const json_t *rule, const char *field, const char *text)
{
    const json_t *list = json_object_get(rule, field);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i));
        if (item != NULL && (strcmp(item, "*") == 0 || strcmp(item, text) == 0))
            return true;
    }
    return false;
}

/* Returns true if the rule's resourceNames has `name`. That list has no wildcard. */
static bool lists_name(const json_t *rule, const char *name)
{
    const json_t *list = json_object_get(rule, "resourceNames");
    for (size_t i = 0; i < json_array_size(list) && name[0] != '\0'; i++) {
        const char *item = json_string_value(json_array_get(list, i));
        if (item != NULL && strcmp(item, name) == 0)
            return true;
    }
    return json_array_size(list) == 0;
}

/* Matches patterns such as "/healthz", "/logs/ *" (without the space) and "*". */
static bool lists_path(const json_t *rule, const char *path)
{
    const json_t *list = json_object_get(rule, "nonResourceURLs");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i));
        size_t length = item != NULL ? strlen(item) : 0;
        if (length > 0 && (item[length - 1] == '*' ? strncmp(item, path, length - 1) == 0
                                                   : strcmp(item, path) == 0))
            return true;
    }
    return false;
}

/* Matches patterns such as "pods", "pods/log" and "* /scale" (without the space). */
static bool lists_resource(const json_t *rule, const struct access_attrs *attrs)
{
    struct buf name = BUF_INIT, any = BUF_INIT;
    buf_printf(&name, "%s%s%s", attrs->resource, attrs->subresource[0] != '\0' ? "/" : "",
               attrs->subresource);
    buf_printf(&any, "*/%s", attrs->subresource);
    bool found = lists(rule, "resources", buf_text(&name)) ||
                 (attrs->subresource[0] != '\0' && lists(rule, "resources", buf_text(&any)));
    buf_fini(&name);
    buf_fini(&any);
    return found;
}

static bool rule_permits(const json_t *rule, const struct access_attrs *attrs)
{
    if (!lists(rule, "verbs", attrs->verb))
        return false;
    if (attrs->path != NULL)
        return lists_path(rule, attrs->path);
    return lists(rule, "apiGroups", attrs->group) && lists_resource(rule, attrs) &&
           lists_name(rule, attrs->name);
}

static bool rules_permit(const json_t *rules, const struct access_attrs *attrs)
{
    for (size_t i = 0; i < json_array_size(rules); i++)
        if (rule_permits(json_array_get(rules, i), attrs))
            return true;
    return false;
}

/* ---- Built-in roles */

static const struct {
    const char *name;
    enum access_role role; /* With ACCESS_NONE, the permissions come from `rules` alone. */
    const char *rules;
} builtins[] = {
    {"cluster-admin", ACCESS_ADMIN,
     "[{\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],\"resources\":[\"*\"]},"
     "{\"verbs\":[\"*\"],\"nonResourceURLs\":[\"*\"]}]"},
    {"admin", ACCESS_ADMIN, NULL},
    {"edit", ACCESS_EDIT, NULL},
    {"view", ACCESS_VIEW, NULL},
    {"system:auth-delegator", ACCESS_NONE,
     "[{\"verbs\":[\"create\"],\"apiGroups\":[\"authentication.k8s.io\"],"
     "\"resources\":[\"tokenreviews\"]},"
     "{\"verbs\":[\"create\"],\"apiGroups\":[\"authorization.k8s.io\"],"
     "\"resources\":[\"subjectaccessreviews\"]}]"},
};
#define BUILTINS_COUNT (sizeof(builtins) / sizeof(builtins[0]))

static size_t builtin_find(const char *name)
{
    size_t index = 0;
    while (index < BUILTINS_COUNT && strcmp(builtins[index].name, name) != 0)
        index++;
    return index;
}

bool clusterroles_is_builtin(const char *name)
{
    return builtin_find(name) < BUILTINS_COUNT;
}

/* Checks an action against a built-in role. Only cluster-admin allows root access to nodes and
 * granting permissions everywhere. The other roles apply only within namespaces, even if bound
 * cluster-wide. */
static bool builtin_permits(size_t index, const char *namespace_name,
                            const struct access_attrs *attrs)
{
    struct access_user user = {.role = builtins[index].role};
    if (builtins[index].rules != NULL && namespace_name[0] == '\0') {
        json_t *rules = json_loads(builtins[index].rules, 0, NULL);
        bool permits = rules_permit(rules, attrs);
        json_decref(rules);
        return permits;
    }
    if (namespace_name[0] == '\0' && attrs->path == NULL)
        namespace_name = attrs->namespace_name;
    if (user.role == ACCESS_ADMIN && namespace_name[0] == '\0')
        user.role = ACCESS_EDIT;
    (void)strncat(user.namespace_name, namespace_name, sizeof(user.namespace_name) - 1);
    return access_permits(&user, attrs);
}

/* ---- Bindings */

static bool is_in_group(const struct access_user *user, const char *group)
{
    static const char accounts[] = "system:serviceaccounts";
    bool is_account = string_has_prefix(user->name, TOKEN_ACCOUNT);
    if (strcmp(group, EVERYONE) == 0)
        return true;
    if (!is_account || !string_has_prefix(group, accounts))
        return false;
    const char *rest = group + strlen(accounts), *owner = user->name + strlen(TOKEN_ACCOUNT);
    return rest[0] == '\0' || (rest[0] == ':' && strlen(rest + 1) == strcspn(owner, ":") &&
                               strncmp(rest + 1, owner, strlen(rest + 1)) == 0);
}

static bool is_subject(const json_t *subject, const char *namespace_name,
                       const struct access_user *user)
{
    const char *kind = field_text(subject, "kind"), *name = field_text(subject, "name");
    const char *own = field_text(subject, "namespace");
    if (strcmp(kind, "User") == 0)
        return strcmp(name, user->name) == 0;
    if (strcmp(kind, "Group") == 0)
        return is_in_group(user, name);
    struct buf account = BUF_INIT;
    buf_printf(&account, TOKEN_ACCOUNT "%s:%s", own[0] != '\0' ? own : namespace_name, name);
    bool same = strcmp(buf_text(&account), user->name) == 0;
    buf_fini(&account);
    return same;
}

/* Selects which subjects of a binding are considered. */
enum subjects { SUBJECTS_ALL, SUBJECTS_EVERYONE, SUBJECTS_NO_GROUPS };

static bool names(const json_t *binding, const struct access_user *user, enum subjects which)
{
    const char *namespace_name = field_text(binding, "metadata.namespace");
    const json_t *subjects = json_object_get(binding, "subjects");
    for (size_t i = 0; i < json_array_size(subjects); i++) {
        const json_t *subject = json_array_get(subjects, i);
        bool is_group = strcmp(field_text(subject, "kind"), "Group") == 0;
        bool counts = which == SUBJECTS_EVERYONE
                          ? is_group && strcmp(field_text(subject, "name"), EVERYONE) == 0
                          : which == SUBJECTS_ALL || !is_group;
        if (counts && is_subject(subject, namespace_name, user))
            return true;
    }
    return false;
}

static bool role_permits(struct api *api, const json_t *reference, const char *namespace_name,
                         const struct access_attrs *attrs)
{
    const char *name = field_text(reference, "name");
    bool is_cluster_role = strcmp(field_text(reference, "kind"), "ClusterRole") == 0;
    size_t builtin = is_cluster_role ? builtin_find(name) : BUILTINS_COUNT;
    struct core_object role;
    struct buf key = BUF_INIT;
    if (builtin < BUILTINS_COUNT)
        return builtin_permits(builtin, namespace_name, attrs);
    buf_printf(&key, "%s%s/%s", is_cluster_role ? CLUSTER_ROLES : ROLES,
               is_cluster_role ? "" : namespace_name, name);
    bool permits = core_object(api->host.core, buf_text(&key), &role) &&
                   rules_permit(json_object_get(parsed(api, &role), "rules"), attrs);
    buf_fini(&key);
    return permits;
}

struct binding_search {
    struct api *api;
    const struct access_user *user;
    const struct access_attrs *attrs;
    enum subjects subjects;
    bool permitted;
};

static bool check_binding(void *context, const struct core_object *object)
{
    struct binding_search *binding_search = context;
    const json_t *binding = parsed(binding_search->api, object);
    const char *namespace_name = field_text(binding, "metadata.namespace");
    bool named = names(binding, binding_search->user, binding_search->subjects);
    binding_search->permitted =
        named && role_permits(binding_search->api, json_object_get(binding, "roleRef"),
                              namespace_name, binding_search->attrs);
    return !binding_search->permitted;
}

/* Returns true if a namespace administrator may perform the action. A Role must not grant more than
 * this, because namespace administrators can write Roles. */
static bool is_within_namespace(const struct access_attrs *attrs)
{
    struct access_user admin = {.role = ACCESS_ADMIN};
    if (attrs->path != NULL || attrs->namespace_name[0] == '\0')
        return false;
    (void)strncat(admin.namespace_name, attrs->namespace_name, sizeof(admin.namespace_name) - 1);
    return access_permits(&admin, attrs);
}

bool rbac_permits(struct api *api, const struct access_user *user, const struct access_attrs *attrs)
{
    struct core *core = api->host.core;
    struct binding_search binding_search = {.api = api, .user = user, .attrs = attrs};
    bool within = is_within_namespace(attrs);
    if (user->role == ACCESS_NOBODY ||
        (attrs->path != NULL && !access_rule_is_bindable(attrs->rule)))
        return false;
    /* A namespace administrator can give a credential any name. So a confined credential gets
     * nothing from bindings to its name beyond what that administrator may do; only bindings for
     * all users apply. */
    if (user->namespace_name[0] != '\0' &&
        (!within || strcmp(user->namespace_name, attrs->namespace_name) != 0))
        binding_search.subjects = SUBJECTS_EVERYONE;
    core_each_object(core, CLUSTER_ROLE_BINDINGS, check_binding, &binding_search);
    if (!binding_search.permitted && within) {
        struct buf prefix = BUF_INIT;
        buf_printf(&prefix, ROLE_BINDINGS "%s/", attrs->namespace_name);
        core_each_object(core, buf_text(&prefix), check_binding, &binding_search);
        buf_fini(&prefix);
    }
    return binding_search.permitted;
}

struct comparison {
    struct api *api;
    const struct access_user *account, *user;
    const char *namespace_name;
    struct buf *key;
};

static bool compare_binding(void *context, const struct core_object *object)
{
    const struct comparison *comparison = context;
    const json_t *binding = parsed(comparison->api, object);
    bool confined = comparison->user->namespace_name[0] != '\0';
    if (strcmp(field_text(binding, "metadata.namespace"), comparison->namespace_name) != 0 &&
        names(binding, comparison->account, SUBJECTS_NO_GROUPS) &&
        !names(binding, comparison->user, confined ? SUBJECTS_EVERYONE : SUBJECTS_ALL))
        buf_append_text(comparison->key, object->key);
    return comparison->key->size_bytes == 0;
}

bool rbac_find_outside(struct api *api, const struct access_user *account,
                       const char *namespace_name, const struct access_user *user, struct buf *key)
{
    struct core *core = api->host.core;
    struct comparison comparison = {api, account, user, namespace_name, key};
    core_each_object(core, CLUSTER_ROLE_BINDINGS, compare_binding, &comparison);
    if (key->size_bytes == 0)
        core_each_object(core, ROLE_BINDINGS, compare_binding, &comparison);
    return key->size_bytes > 0;
}

/* ---- Presenting ClusterRoles */

/* Returns the RBAC rules that correspond to the role within a namespace. */
static json_t *rules_of(enum access_role role)
{
    static const char *const verbs[] = {"get",    "list",  "watch",  "create",
                                        "update", "patch", "delete", "deletecollection"};
    const struct access_user user = {.role = role, .namespace_name = "x"};
    json_t *rules = json_array();
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        json_t *permitted = json_array();
        for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]) && info->namespaced; i++) {
            const struct access_attrs attrs = {.verb = verbs[i],
                                               .group = info->group,
                                               .resource = info->plural,
                                               .subresource = "",
                                               .namespace_name = "x",
                                               .name = ""};
            if ((i < 3 || info->writable) && access_permits(&user, &attrs))
                (void)json_array_append_new(permitted, json_string(verbs[i]));
        }
        if (json_array_size(permitted) > 0)
            (void)json_array_append_new(rules, json_pack("{s:O, s:[s], s:[s]}", "verbs", permitted,
                                                         "apiGroups", info->group, "resources",
                                                         info->plural));
        json_decref(permitted);
    }
    return rules;
}

static json_t *present_builtin(size_t index)
{
    json_t *rules = builtins[index].rules != NULL ? json_loads(builtins[index].rules, 0, NULL)
                                                  : rules_of(builtins[index].role);
    return json_pack("{s:s, s:s, s:{s:s, s:s, s:{s:s}}, s:o}", "apiVersion", GROUP "/v1", "kind",
                     "ClusterRole", "metadata", "name", builtins[index].name, "resourceVersion",
                     "1", "labels", "kubernetes.io/bootstrapping", "rbac-defaults", "rules", rules);
}

bool clusterroles_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                       list_item add, void *context)
{
    size_t first = cursor->after[0] != '\0' ? builtin_find(cursor->after) + 1 : 0;
    for (size_t i = first; cursor->part == 0 && i < BUILTINS_COUNT; i++) {
        if (!add(context, present_builtin(i)))
            return false;
        (void)snprintf(cursor->after, sizeof(cursor->after), "%s", builtins[i].name);
    }
    if (cursor->part == 0)
        *cursor = (struct list_cursor){.part = 1};
    return objects_each(api, &model_kind_clusterrole, namespace_name, cursor, add, context);
}

json_t *clusterroles_find(struct api *api, const char *namespace_name, const char *name)
{
    struct buf key = BUF_INIT;
    struct core_object object;
    size_t builtin = builtin_find(name);
    (void)namespace_name;
    if (builtin < BUILTINS_COUNT)
        return present_builtin(builtin);
    buf_printf(&key, CLUSTER_ROLES "/%s", name);
    json_t *json = core_object(api->host.core, buf_text(&key), &object)
                       ? present_object(api, &object, &model_kind_clusterrole)
                       : NULL;
    buf_fini(&key);
    return json;
}
