#include "src/api/auth/roles.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"

/* The level that an action requires: a role, or cluster administrator. */
enum level {
    LEVEL_NOBODY = ACCESS_NOBODY, /* No credential is required. */
    LEVEL_NONE = ACCESS_NONE,
    LEVEL_VIEW = ACCESS_VIEW,
    LEVEL_EDIT = ACCESS_EDIT,
    LEVEL_ADMIN = ACCESS_ADMIN,
    LEVEL_OWNER,
    LEVEL_NODE, /* No user has it. */
};

static const char *const role_names[] = {[ACCESS_NONE] = "none",
                                         [ACCESS_VIEW] = "view",
                                         [ACCESS_EDIT] = "edit",
                                         [ACCESS_ADMIN] = "admin"};

static const struct {
    enum level level;
    bool cluster_wide; /* Denied to users confined to one namespace. */
    bool nodes;        /* Allowed for anonymous peer tunnels. */
    /* True if an RBAC binding can grant the route. False if it amounts to cluster administrator
     * access. */
    bool bindable;
} rules[] = {
    [RULE_OWNER] = {LEVEL_OWNER, true, false, false},
    [RULE_LOCAL_OWNER] = {LEVEL_OWNER, true, false, false},
    [RULE_OWNER_OR_NODE] = {LEVEL_OWNER, true, true, false},
    [RULE_NODE] = {LEVEL_NODE, true, true, false},
    [RULE_ADMIN] = {LEVEL_ADMIN, false, false, false},
    [RULE_CLUSTER_VIEWER] = {LEVEL_VIEW, true, false, true},
    [RULE_CLUSTER_VIEWER_OR_NODE] = {LEVEL_VIEW, true, true, true},
    [RULE_NODE_METRICS] = {LEVEL_VIEW, true, false, true},
    [RULE_VIEWER] = {LEVEL_VIEW, false, false, true},
    [RULE_AUTHENTICATED] = {LEVEL_NONE, false, false, true},
    [RULE_QUERY_LOGS] = {LEVEL_NONE, false, false, true},
    [RULE_QUERY_HISTORY] = {LEVEL_NONE, false, false, true},
    [RULE_QUERY_PVC] = {LEVEL_NONE, false, false, true},
    [RULE_QUERY_EXEC] = {LEVEL_NONE, false, false, true},
    [RULE_QUERY_INGRESSES] = {LEVEL_NONE, false, false, true},
    [RULE_PUBLIC] = {LEVEL_NOBODY, false, false, true},
    [RULE_UNSERVED] = {LEVEL_OWNER, true, false, true},
    /* If a route outside /api and /apis uses a resource rule by mistake, only cluster
     * administrators may call it. */
    [RULE_RESOURCE] = {LEVEL_OWNER, true, false, false},
    [RULE_RESOURCE_CREATE] = {LEVEL_OWNER, true, false, false},
};

/* By default, the `view` role can read a resource and `edit` can write it. These are the
 * exceptions. A NULL `resource` matches the whole group. */
static const struct {
    const char *group, *resource;
    enum level read, write;
    bool anywhere; /* The resource concerns only the calling user, so the namespace is ignored. */
} resources[] = {
    {"", "secrets", LEVEL_EDIT, LEVEL_EDIT, false},
    /* Writing a Namespace's labels could allow privileged pods. */
    {"", "namespaces", LEVEL_VIEW, LEVEL_OWNER, false},
    {"", "nodes", LEVEL_VIEW, LEVEL_OWNER, false},
    /* These objects restrict the users of a namespace. */
    {"", "resourcequotas", LEVEL_VIEW, LEVEL_OWNER, false},
    {"", "limitranges", LEVEL_VIEW, LEVEL_OWNER, false},
    /* These objects can give pods access to host directories. */
    {"", "persistentvolumes", LEVEL_VIEW, LEVEL_OWNER, false},
    {"storage.k8s.io", NULL, LEVEL_VIEW, LEVEL_OWNER, false},
    /* These objects can make nodes connect to arbitrary addresses (CVE-2021-25740). */
    {"", "endpoints", LEVEL_VIEW, LEVEL_OWNER, false},
    {"discovery.k8s.io", "endpointslices", LEVEL_VIEW, LEVEL_OWNER, false},
    /* These objects hold private keys. */
    {"shoal.dev", "acmeaccounts", LEVEL_OWNER, LEVEL_OWNER, false},
    {"shoal.dev", "acmeorders", LEVEL_OWNER, LEVEL_OWNER, false},
    /* An image often contains source code or credentials. */
    {"shoal.dev", "imageblobs", LEVEL_EDIT, LEVEL_EDIT, false},
    /* A rollback, which another user may start, runs the template in such an object. */
    {"apps", "controllerrevisions", LEVEL_VIEW, LEVEL_OWNER, false},
    /* Writing these objects grants permissions in the namespace. */
    {"rbac.authorization.k8s.io", "roles", LEVEL_VIEW, LEVEL_ADMIN, false},
    {"rbac.authorization.k8s.io", "rolebindings", LEVEL_VIEW, LEVEL_ADMIN, false},
    {"rbac.authorization.k8s.io", NULL, LEVEL_VIEW, LEVEL_OWNER, false},
    {"authentication.k8s.io", "selfsubjectreviews", LEVEL_NONE, LEVEL_NONE, true},
    {"authorization.k8s.io", "selfsubjectaccessreviews", LEVEL_NONE, LEVEL_NONE, true},
    {"authorization.k8s.io", "selfsubjectrulesreviews", LEVEL_NONE, LEVEL_NONE, true},
    {"authorization.k8s.io", "localsubjectaccessreviews", LEVEL_ADMIN, LEVEL_ADMIN, false},
};

const char *access_role_name(enum access_role role)
{
    return role_names[role];
}

bool access_role_find(const char *name, enum access_role *ret_role)
{
    for (int role = ACCESS_NONE; role <= ACCESS_ADMIN; role++)
        if (string_equal(role_names[role], name)) {
            *ret_role = (enum access_role)role;
            return true;
        }
    return false;
}

bool access_is_owner(const struct access_user *user)
{
    return user->role == ACCESS_ADMIN && user->namespace_name[0] == '\0';
}

static bool has_level(const struct access_user *user, enum level level)
{
    return level == LEVEL_OWNER ? access_is_owner(user) : (enum level)user->role >= level;
}

bool access_verb_reads(const char *verb)
{
    return STRING_IS_ONE_OF(verb, "get", "list", "watch");
}

bool access_writes_status(const struct access_attrs *attrs)
{
    return !access_verb_reads(attrs->verb) && string_equal(attrs->subresource, "status");
}

bool access_rule_is_bindable(enum access_rule rule)
{
    return rules[rule].bindable;
}

static bool permits_path(const struct access_user *user, enum access_rule rule)
{
    if (user->is_node && rules[rule].nodes)
        return true;
    return has_level(user, rules[rule].level) &&
           (!rules[rule].cluster_wide || user->namespace_name[0] == '\0');
}

bool access_permits(const struct access_user *user, const struct access_attrs *attrs)
{
    bool reading = access_verb_reads(attrs->verb);
    enum level needed = reading ? LEVEL_VIEW : LEVEL_EDIT;
    if (attrs->path != NULL)
        return permits_path(user, attrs->rule);
    if (string_equal(attrs->verb, "*") || string_equal(attrs->group, "*") ||
        string_equal(attrs->resource, "*"))
        return access_is_owner(user);
    /* An operator acts on its objects with its own permissions. As in Kubernetes, a role therefore
     * covers a custom resource only if a ClusterRole is aggregated into it (rbac.c). */
    if (model_group_is_custom(attrs->group))
        return access_is_owner(user);
    for (size_t i = 0; i < ARRAY_LENGTH(resources); i++) {
        if (!string_equal(resources[i].group, attrs->group) ||
            (resources[i].resource != NULL &&
             !string_equal(resources[i].resource, attrs->resource)))
            continue;
        needed = reading ? resources[i].read : resources[i].write;
        if (resources[i].anywhere)
            return has_level(user, needed);
        break;
    }
    /* As in Kubernetes, a status is for controllers to write. Other programs trust it: an address
     * in the status of an Ingress may be published in DNS. */
    if (access_writes_status(attrs))
        needed = LEVEL_OWNER;
    /* A binding is for schedulers. It skips admission, and could move a privileged pod. */
    if (string_equal(attrs->subresource, "binding"))
        needed = LEVEL_OWNER;
    /* A GET request can change a pod's state, or read its secrets. */
    if (needed == LEVEL_VIEW && attrs->namespace_name[0] != '\0' &&
        string_equal(attrs->subresource, "proxy"))
        needed = LEVEL_EDIT;
    if (user->namespace_name[0] != '\0')
        return string_equal(user->namespace_name, attrs->namespace_name) && has_level(user, needed);
    /* Only cluster administrators may write cluster-scoped objects. */
    if (!reading && attrs->namespace_name[0] == '\0')
        needed = LEVEL_OWNER;
    return has_level(user, needed);
}

void access_format(const struct access_user *user, struct buf *text)
{
    buf_printf(text, "%s %s %s", access_role_name(user->role),
               user->namespace_name[0] != '\0' ? user->namespace_name : "*", user->name);
}

bool access_add_group(struct access_user *user, const char *name)
{
    size_t count = 0, size_bytes = 0;
    ACCESS_GROUPS_FOREACH (group, user) {
        count++;
        size_bytes += strlen(group) + 1;
    }
    if (count == ACCESS_GROUPS_MAX || size_bytes + strlen(name) + 1 > ACCESS_GROUPS_BYTES_MAX)
        return name[0] == '\0';
    memcpy(user->groups + size_bytes, name, strlen(name) + 1);
    return true;
}

/* ---- Creators */

static bool creators_have(const struct access_creators *creators, uint64_t id)
{
    for (size_t i = 0; i < creators->count; i++)
        if (creators->ids[i] == id)
            return true;
    return false;
}

void creators_add(struct access_creators *creators, uint64_t id)
{
    if (creators->count < CREATORS_MAX && !creators_have(creators, id))
        creators->ids[creators->count++] = id;
}

bool creators_overlap(const struct access_creators *a, const struct access_creators *b)
{
    for (size_t i = 0; i < a->count; i++)
        if (creators_have(b, a->ids[i]))
            return true;
    return false;
}

const char *creators_format(const struct access_creators *creators,
                            char text[static CREATORS_TEXT_BYTES])
{
    text[0] = '\0';
    for (size_t i = 0, length = 0; i < creators->count; i++)
        length += (size_t)snprintf(text + length, CREATORS_TEXT_BYTES - length, "%s%" PRIx64,
                                   i > 0 ? "," : "", creators->ids[i]);
    return text;
}

struct access_creators creators_parse(const char *text)
{
    struct access_creators creators = {.count = 0};
    while (*text != '\0') {
        creators_add(&creators, strtoull(text, NULL, 16));
        text += strcspn(text, ",");
        text += *text == ',';
    }
    return creators;
}
