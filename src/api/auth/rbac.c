#include "rbac.h"
#include "kinds/kinds.h"

#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/ascii.h"
#include "base/memory.h"
#include "kinds/implicit.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"

#define GROUP                 "rbac.authorization.k8s.io"
#define ROLES                 "roles." GROUP "/"
#define CLUSTER_ROLES         "clusterroles." GROUP "/"
#define ROLE_BINDINGS         "rolebindings." GROUP "/"
#define CLUSTER_ROLE_BINDINGS "clusterrolebindings." GROUP "/"
#define EVERYONE              "system:authenticated"
/* The cost of checking a role's level, in string comparisons. */
#define GRANT_WORK 32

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
        if (string_has_prefix(text, CLUSTER_ROLES))
            clusterroles_forget(api);
        return true;
    }
    return false;
}

json_t *rbac_parsed(struct api *api, const struct core_object *object)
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

static json_t *parsed_implicit(struct api *api, const char *key, const struct resource_path *path)
{
    if (api->rights == NULL)
        api->rights = json_object();
    if (json_object_get(api->rights, key) == NULL)
        (void)json_object_set_new(api->rights, key, implicit_present(api, path));
    return json_object_get(api->rights, key);
}

/* ---- Rules */

static bool lists_exactly(const json_t *rule, const char *field, const char *text)
{
    const json_t *list = json_object_get(rule, field);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i));
        if (item != NULL && strcmp(item, text) == 0)
            return true;
    }
    return false;
}

static bool lists(const json_t *rule, const char *field, const char *text)
{
    return lists_exactly(rule, field, "*") || lists_exactly(rule, field, text);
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

/* Matches patterns such as "pods", "pods/log" and "* /scale" (without the space). "*" matches
 * everything unless `must_be_named` is set. */
static bool lists_resource(const json_t *rule, const struct access_attrs *attrs, bool must_be_named)
{
    struct buf name = BUF_INIT, any = BUF_INIT;
    buf_printf(&name, "%s%s%s", attrs->resource, attrs->subresource[0] != '\0' ? "/" : "",
               attrs->subresource);
    buf_printf(&any, "*/%s", attrs->subresource);
    bool found =
        (!must_be_named && lists_exactly(rule, "resources", "*")) ||
        lists_exactly(rule, "resources", buf_text(&name)) ||
        (attrs->subresource[0] != '\0' && lists_exactly(rule, "resources", buf_text(&any)));
    buf_fini(&name);
    buf_fini(&any);
    return found;
}

/* A namespace's administrator can bind a wildcard, but may neither write a status nor use a custom
 * resource. A rule that is bound in a namespace must therefore name those. */
static bool rule_permits(const json_t *rule, const struct access_attrs *attrs, bool is_local)
{
    if (!lists(rule, "verbs", attrs->verb))
        return false;
    if (attrs->path != NULL)
        return lists_path(rule, attrs->path);
    const bool has_group = lists_exactly(rule, "apiGroups", attrs->group) ||
                           (lists(rule, "apiGroups", attrs->group) &&
                            !(is_local && model_group_is_custom(attrs->group)));
    return has_group && lists_resource(rule, attrs, is_local && access_writes_status(attrs)) &&
           lists_name(rule, attrs->name);
}

static bool rules_permit(const json_t *rules, const struct access_attrs *attrs, bool is_local)
{
    for (size_t i = 0; i < json_array_size(rules); i++)
        if (rule_permits(json_array_get(rules, i), attrs, is_local))
            return true;
    return false;
}

/* ---- Roles */

bool rbac_find_role(struct api *api, const json_t *binding, struct role *ret_role)
{
    const char *name = field_text(binding, "roleRef.name");
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object object;
    if (strcmp(field_text(binding, "roleRef.kind"), "ClusterRole") == 0)
        return clusterroles_resolve(api, name, ret_role);
    if (!model_key_set(&key, MODEL_KIND_ROLE, field_text(binding, "metadata.namespace"), name))
        return false;
    const struct resource_path path = {&model_kind_role, key.namespace_name, key.name, NULL};
    const json_t *role = NULL;
    (void)model_key_format(&key, text);
    if (implicit_exists(api, &path))
        role = parsed_implicit(api, text, &path);
    else if (core_object(api->host.core, text, &object))
        role = rbac_parsed(api, &object);
    else
        return false;
    *ret_role = (struct role){.rules = json_object_get(role, "rules")};
    return true;
}

/* Checks an action against a role that is bound in `namespace_name`, or cluster-wide if that is "".
 * The admin level applies only within namespaces, even if it is bound cluster-wide. */
static bool role_permits(const struct role *role, const char *namespace_name,
                         const struct access_attrs *attrs)
{
    const bool is_local = namespace_name[0] != '\0';
    if (role->level == ACCESS_NOBODY)
        return rules_permit(role->rules, attrs, is_local);
    struct access_user user = {.role = role->level};
    if (namespace_name[0] == '\0' && attrs->path == NULL)
        namespace_name = attrs->namespace_name;
    if (user.role == ACCESS_ADMIN && namespace_name[0] == '\0')
        user.role = ACCESS_EDIT;
    (void)strncat(user.namespace_name, namespace_name, sizeof(user.namespace_name) - 1);
    return access_permits(&user, attrs) || rules_permit(role->rules, attrs, is_local);
}

/* Returns true if a ClusterRole that is aggregated into the user's own role permits an action on a
 * custom resource. */
static bool own_role_permits(struct api *api, const struct access_user *user,
                             const struct access_attrs *attrs)
{
    const char *own = user->namespace_name;
    struct role role;
    return attrs->path == NULL && user->role >= ACCESS_VIEW &&
           model_group_is_custom(attrs->group) &&
           (own[0] == '\0' || strcmp(own, attrs->namespace_name) == 0) &&
           clusterroles_resolve(api, access_role_name(user->role), &role) &&
           rules_permit(role.rules, attrs, own[0] != '\0');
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

/* Returns true if a namespace administrator may perform the action. A Role must not grant more than
 * this, except for a status, because namespace administrators can write Roles. */
static bool is_within_namespace(const struct access_attrs *attrs)
{
    struct access_user admin = {.role = ACCESS_ADMIN};
    if (attrs->path != NULL || attrs->namespace_name[0] == '\0')
        return false;
    (void)strncat(admin.namespace_name, attrs->namespace_name, sizeof(admin.namespace_name) - 1);
    return access_permits(&admin, attrs);
}

/* Returns true for a write to the status of an object that a namespace administrator may write. A
 * RoleBinding can grant that too, and delegation.c restricts who may create such a grant. */
static bool is_status_within_namespace(const struct access_attrs *attrs)
{
    struct access_attrs object = *attrs;
    object.subresource = "";
    return access_writes_status(attrs) && is_within_namespace(&object);
}

/* Returns the subjects through which bindings can give the user this permission. A namespace
 * administrator can give a credential any name. So a confined credential gets nothing from bindings
 * to its name beyond what that administrator may do; only bindings for all users apply. */
static enum subjects subjects_for(const struct access_user *user, const struct access_attrs *attrs,
                                  bool within)
{
    return user->namespace_name[0] != '\0' &&
                   (!within || strcmp(user->namespace_name, attrs->namespace_name) != 0)
               ? SUBJECTS_EVERYONE
               : SUBJECTS_ALL;
}

static bool is_bindable(const struct access_user *user, const struct access_attrs *attrs)
{
    return user->role != ACCESS_NOBODY &&
           (attrs->path == NULL || access_rule_is_bindable(attrs->rule));
}

/* Visits the ClusterRoleBindings, and the RoleBindings of `namespace_name` unless that is "". */
static void each_binding(struct api *api, const char *namespace_name,
                         bool (*visit)(void *context, const struct core_object *object),
                         void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    core_each_object(api->host.core, CLUSTER_ROLE_BINDINGS, visit, context);
    if (namespace_name[0] != '\0')
        core_each_object(api->host.core,
                         model_key_prefix(&model_kind_rolebinding, namespace_name, prefix), visit,
                         context);
}

struct binding_search {
    struct api *api;
    const struct access_user *user;
    const struct access_attrs *attrs;
    enum subjects cluster_subjects, namespace_subjects; /* For each kind of binding. */
    bool permitted;
};

static bool check_binding(void *context, const struct core_object *object)
{
    struct binding_search *search = context;
    const json_t *binding = rbac_parsed(search->api, object);
    const char *namespace_name = field_text(binding, "metadata.namespace");
    enum subjects subjects =
        namespace_name[0] != '\0' ? search->namespace_subjects : search->cluster_subjects;
    struct role role;
    search->permitted = search->permitted || (names(binding, search->user, subjects) &&
                                              rbac_find_role(search->api, binding, &role) &&
                                              role_permits(&role, namespace_name, search->attrs));
    return !search->permitted;
}

bool rbac_permits(struct api *api, const struct access_user *user, const struct access_attrs *attrs)
{
    bool within = is_within_namespace(attrs);
    /* A RoleBinding can grant a custom resource too, if its writer holds that permission. */
    bool is_local = within || is_status_within_namespace(attrs) ||
                    (attrs->path == NULL && attrs->namespace_name[0] != '\0' &&
                     model_group_is_custom(attrs->group));
    struct binding_search search = {.api = api,
                                    .user = user,
                                    .attrs = attrs,
                                    .cluster_subjects = subjects_for(user, attrs, within),
                                    .namespace_subjects = subjects_for(user, attrs, is_local),
                                    .permitted = own_role_permits(api, user, attrs)};
    if (!search.permitted && is_bindable(user, attrs))
        each_binding(api, is_local ? attrs->namespace_name : "", check_binding, &search);
    return search.permitted;
}

/* ---- Many checks for one user */

struct grant {
    struct role role;
    const char *namespace_name; /* "" for a ClusterRoleBinding. */
    bool to_everyone;
};

static bool add_grant(void *context, const struct core_object *object)
{
    struct grants *grants = context;
    const json_t *binding = rbac_parsed(grants->api, object);
    struct grant grant = {.namespace_name = field_text(binding, "metadata.namespace")};
    if (!names(binding, grants->user, SUBJECTS_ALL) ||
        !rbac_find_role(grants->api, binding, &grant.role))
        return true;
    grant.to_everyone = names(binding, grants->user, SUBJECTS_EVERYONE);
    MEM_GROW(grants->items, grants->count, grants->capacity);
    grants->items[grants->count++] = grant;
    return true;
}

void grants_init(struct grants *grants, struct api *api, const struct access_user *user,
                 const char *namespace_name)
{
    *grants = (struct grants){.api = api, .user = user};
    each_binding(api, namespace_name, add_grant, grants);
}

static size_t strings_count(const json_t *rule)
{
    static const char *const lists[] = {"verbs", "apiGroups", "resources", "resourceNames",
                                        "nonResourceURLs"};
    size_t count = 0;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        count += 1 + json_array_size(json_object_get(rule, lists[i]));
    return count;
}

bool grants_permit(struct grants *grants, const struct access_attrs *attrs)
{
    const char *own = grants->user->namespace_name;
    bool by_name = subjects_for(grants->user, attrs, is_within_namespace(attrs)) == SUBJECTS_ALL;
    grants->work_count += GRANT_WORK;
    if (access_permits(grants->user, attrs) || own_role_permits(grants->api, grants->user, attrs))
        return true;
    for (size_t i = 0; i < grants->count && is_bindable(grants->user, attrs); i++) {
        const struct grant *grant = &grants->items[i];
        grants->work_count += GRANT_WORK;
        for (size_t j = 0; j < json_array_size(grant->role.rules); j++)
            grants->work_count += strings_count(json_array_get(grant->role.rules, j));
        bool is_own = own[0] != '\0' && strcmp(own, grant->namespace_name) == 0;
        if ((by_name || is_own || grant->to_everyone) &&
            role_permits(&grant->role, grant->namespace_name, attrs))
            return true;
    }
    return false;
}

void grants_fini(struct grants *grants)
{
    mem_free(grants->items);
}

/* ---- Bindings outside a namespace */

struct comparison {
    struct api *api;
    const struct access_user *account, *user;
    const char *namespace_name;
    struct buf *key;
};

static bool compare_binding(void *context, const struct core_object *object)
{
    const struct comparison *comparison = context;
    const json_t *binding = rbac_parsed(comparison->api, object);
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

/* ---- The namespaces of a user */

struct namespace_search {
    struct api *api;
    const struct access_user *user;
    json_t *names;
};

/* Bindings are visited in key order, so those of one namespace are adjacent. */
static bool add_namespace(void *context, const struct core_object *object)
{
    const struct namespace_search *search = context;
    const json_t *binding = rbac_parsed(search->api, object);
    const char *name = field_text(binding, "metadata.namespace");
    const char *own = search->user->namespace_name;
    const char *last =
        json_string_value(json_array_get(search->names, json_array_size(search->names) - 1));
    if (strcmp(name, own) != 0 && (last == NULL || strcmp(name, last) != 0) &&
        names(binding, search->user, own[0] != '\0' ? SUBJECTS_EVERYONE : SUBJECTS_ALL))
        (void)json_array_append_new(search->names, json_string(name));
    return true;
}

json_t *rbac_namespaces(struct api *api, const struct access_user *user)
{
    struct namespace_search search = {.api = api, .user = user, .names = json_array()};
    if (user->namespace_name[0] != '\0')
        (void)json_array_append_new(search.names, json_string(user->namespace_name));
    core_each_object(api->host.core, ROLE_BINDINGS, add_namespace, &search);
    return search.names;
}
