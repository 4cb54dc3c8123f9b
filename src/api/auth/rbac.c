#include "src/api/auth/rbac.h"

#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/text.h"
#include "src/api/auth/subjects.h"

/* ---- Subjects */

/* The subjects that apply to a user. The first is the group of all users. */
struct rbac_identity {
    struct rbac_subject items[4 + ACCESS_GROUPS_MAX];
    size_t count;
    char namespace_group[sizeof(SUBJECT_ACCOUNTS) + ACCESS_USER_CHARS_MAX];
};

static void rbac_identity_init(struct rbac_identity *identity, const struct access_user *user)
{
    identity->items[0] = (struct rbac_subject){RBAC_GROUP, SUBJECT_EVERYONE};
    identity->items[1] = (struct rbac_subject){RBAC_USER, user->name};
    identity->count = 2;
    ACCESS_GROUPS_FOREACH (group, user)
        identity->items[identity->count++] = (struct rbac_subject){RBAC_GROUP, group};
    if (!string_has_prefix(user->name, TOKEN_ACCOUNT))
        return;
    const char *own = user->name + strlen(TOKEN_ACCOUNT);
    TEXT_FORMAT(identity->namespace_group, SUBJECT_ACCOUNTS ":%.*s", (int)strcspn(own, ":"), own);
    identity->items[identity->count++] = (struct rbac_subject){RBAC_GROUP, SUBJECT_ACCOUNTS};
    identity->items[identity->count++] =
        (struct rbac_subject){RBAC_GROUP, identity->namespace_group};
}

/* Returns all subjects if `by_name` is set, or else only the group of all users. */
static struct rbac_subjects rbac_subjects_of(const struct rbac_identity *identity, bool by_name)
{
    return (struct rbac_subjects){identity->items, by_name ? identity->count : 1};
}

/* ---- Checks */

/* Returns true if a namespace administrator may perform the action. A Role must not grant more than
 * this, except for a status, because namespace administrators can write Roles. */
static bool is_within_namespace(const struct access_attrs *attrs)
{
    struct access_user admin = {.role = ACCESS_ADMIN};
    if (attrs->path != NULL || attrs->namespace_name[0] == '\0')
        return false;
    strncat(admin.namespace_name, attrs->namespace_name, sizeof(admin.namespace_name) - 1);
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

/* Returns true if bindings to the user's name and groups can give it this permission. A namespace
 * administrator can give a credential any name. So a confined credential gets nothing from bindings
 * to its name beyond what that administrator may do; only bindings for all users apply. */
static bool is_bound_by_name(const struct access_user *user, const struct access_attrs *attrs,
                             bool within)
{
    return user->namespace_name[0] == '\0' ||
           (within && string_equal(user->namespace_name, attrs->namespace_name));
}

static bool is_bindable(const struct access_user *user, const struct access_attrs *attrs)
{
    return user->role != ACCESS_NOBODY &&
           (attrs->path == NULL || access_rule_is_bindable(attrs->rule));
}

struct rbac_check {
    struct rule_query query;
    const char *namespace_name; /* Of the bindings; "" for ClusterRoleBindings. */
};

/* The admin level applies only within namespaces, even if it is bound cluster-wide. */
static bool role_permits(void *context, const struct rbac_role *role)
{
    struct rbac_check *check = context;
    const struct access_attrs *attrs = check->query.attrs;
    const char *namespace_name = check->namespace_name;
    const bool is_local = namespace_name[0] != '\0';
    if (role->level == ACCESS_NOBODY)
        return rule_set_permits(role->rules, &check->query, is_local);
    struct access_user user = {.role = role->level};
    if (namespace_name[0] == '\0' && attrs->path == NULL)
        namespace_name = attrs->namespace_name;
    if (user.role == ACCESS_ADMIN && namespace_name[0] == '\0')
        user.role = ACCESS_EDIT;
    strncat(user.namespace_name, namespace_name, sizeof(user.namespace_name) - 1);
    return access_permits(&user, attrs) || rule_set_permits(role->rules, &check->query, is_local);
}

/* Returns true if a ClusterRole that is aggregated into the user's own role permits an action on a
 * custom resource. */
static bool own_role_permits(struct api *api, const struct access_user *user,
                             struct rule_query *query)
{
    const char *own = user->namespace_name;
    return user->role >= ACCESS_VIEW && query->is_custom &&
           (own[0] == '\0' || string_equal(own, query->attrs->namespace_name)) &&
           rule_set_permits(rbac_index_cluster_role(api, access_role_name(user->role))->rules,
                            query, own[0] != '\0');
}

/* The bindings that a check consults. */
struct rbac_reach {
    const char *namespace_name; /* "" for ClusterRoleBindings only. */
    bool by_name_in_cluster, by_name_in_namespace;
};

static bool bindings_permit(struct api *api, const struct access_user *user,
                            const struct access_attrs *attrs, struct rbac_reach reach)
{
    struct rbac_identity identity;
    struct rbac_check check = {.namespace_name = ""};
    rbac_identity_init(&identity, user);
    rule_query_init(&check.query, attrs);
    bool permitted = own_role_permits(api, user, &check.query);
    if (!permitted && is_bindable(user, attrs)) {
        permitted = rbac_index_any_role(api, rbac_subjects_of(&identity, reach.by_name_in_cluster),
                                        "", role_permits, &check);
        check.namespace_name = reach.namespace_name;
        if (!permitted && reach.namespace_name[0] != '\0')
            permitted =
                rbac_index_any_role(api, rbac_subjects_of(&identity, reach.by_name_in_namespace),
                                    reach.namespace_name, role_permits, &check);
    }
    (void)rbac_index_charge(api, check.query.work_count);
    rule_query_fini(&check.query);
    return permitted;
}

bool rbac_permits(struct api *api, const struct access_user *user, const struct access_attrs *attrs)
{
    bool within = is_within_namespace(attrs);
    /* A RoleBinding can grant a custom resource too, if its writer holds that permission. */
    bool is_local = within || is_status_within_namespace(attrs) ||
                    (attrs->path == NULL && attrs->namespace_name[0] != '\0' &&
                     model_group_is_custom(attrs->group));
    return bindings_permit(api, user, attrs,
                           (struct rbac_reach){is_local ? attrs->namespace_name : "",
                                               is_bound_by_name(user, attrs, within),
                                               is_bound_by_name(user, attrs, is_local)});
}

bool rbac_may_grant(struct api *api, const struct access_user *user, const char *namespace_name,
                    const struct access_attrs *attrs)
{
    const bool by_name = is_bound_by_name(user, attrs, is_within_namespace(attrs));
    const bool is_own = string_equal(user->namespace_name, namespace_name);
    return access_permits(user, attrs) ||
           bindings_permit(api, user, attrs,
                           (struct rbac_reach){namespace_name, by_name, by_name || is_own});
}

void rbac_add_sources(struct api *api, const struct access_user *user, const char *namespace_name,
                      json_t *keys)
{
    struct rbac_identity identity;
    rbac_identity_init(&identity, user);
    rbac_index_add_sources(api, rbac_subjects_of(&identity, true), "", keys);
    if (namespace_name[0] != '\0')
        rbac_index_add_sources(api, rbac_subjects_of(&identity, true), namespace_name, keys);
    if (user->role >= ACCESS_VIEW)
        clusterroles_add_sources(api, access_role_name(user->role), keys);
}

/* ---- Bindings in other namespaces */

json_t *rbac_namespaces(struct api *api, const struct access_user *user)
{
    const char *own = user->namespace_name;
    json_t *names = own[0] != '\0' ? json_pack("[s]", own) : json_array();
    struct rbac_identity identity;
    rbac_identity_init(&identity, user);
    const struct rbac_subjects subjects = rbac_subjects_of(&identity, own[0] == '\0');
    for (const char *name = ""; (name = rbac_index_next_namespace(api, subjects, name)) != NULL;)
        if (!string_equal(name, own))
            json_array_append_new(names, json_string(name));
    return names;
}
