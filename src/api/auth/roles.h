/* The permissions of the built-in roles, as pure functions. A user has a role (view, edit or admin)
 * in one namespace or in the whole cluster. Each route has a rule, and a table gives the level that
 * each resource requires. RBAC bindings can grant more (rbac.h). */
#ifndef SHOAL_API_AUTH_ROLES_H
#define SHOAL_API_AUTH_ROLES_H

#include <stdint.h>
#include <string.h>

#include "base/buf.h"
#include "base/time.h"
#include "model/kind.h"

#define ACCESS_NAME_CHARS_MAX 63
#define ACCESS_HASH_BYTES     32
/* Length of the longest user name, "system:serviceaccount:NAMESPACE:NAME". */
#define ACCESS_USER_CHARS_MAX (22 + MODEL_NAMESPACE_CHARS_MAX + 1 + MODEL_NAME_CHARS_MAX)

/* Limits for the groups of a user. The size includes a NUL for each group. */
#define ACCESS_GROUPS_MAX       128
#define ACCESS_GROUPS_BYTES_MAX 2048
/* The first group of every user of the identity provider. Such a user is never a credential, even
 * if one has the same name. */
#define ACCESS_PROVIDER_GROUP "shoal:oidc"

/* Each role includes the permissions of the preceding ones. */
enum access_role {
    ACCESS_NOBODY, /* Unauthenticated. */
    ACCESS_NONE,   /* Authenticated, with permissions only from RBAC bindings. */
    ACCESS_VIEW,
    ACCESS_EDIT,
    ACCESS_ADMIN,
};

#define CREATORS_MAX        8
#define CREATORS_TEXT_BYTES (CREATORS_MAX * sizeof("0123456789abcdef"))

/* The IDs of credentials, without duplicates. See token_creators.h. */
struct access_creators {
    uint64_t ids[CREATORS_MAX];
    size_t count;
};

/* Does nothing if the list is full. */
void creators_add(struct access_creators *creators, uint64_t id);
/* Returns true if the lists have an ID in common. */
bool creators_overlap(const struct access_creators *a, const struct access_creators *b);
/* The text has hexadecimal IDs and commas. Returns `text`. */
const char *creators_format(const struct access_creators *creators,
                            char text[static CREATORS_TEXT_BYTES]);
struct access_creators creators_parse(const char *text);

struct access_user {
    char name[ACCESS_USER_CHARS_MAX + 1];
    enum access_role role;
    /* "" for the whole cluster. Otherwise the credential is confined: neither its role nor a
     * binding to its name applies outside this namespace. */
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    bool is_node;     /* An anonymous peer tunnel; the role is ACCESS_NOBODY. */
    bool holds_token; /* A service account, with a token that is not bound to a pod. */
    /* Hash of the key of the pod or Secret that the token is bound to. If that object changes, the
     * token is checked again. */
    uint64_t bound_hash;
    /* Hash and expiration time of the token. The time is 0 if no token was needed. For a service
     * account, only the time is set. */
    uint8_t hash[ACCESS_HASH_BYTES];
    wall_ms_t ends_wall_ms;
    /* The groups from the identity provider, as consecutive strings. An empty one ends them. */
    char groups[ACCESS_GROUPS_BYTES_MAX + 1];
    /* The credentials that the token depends on, including its own. The tokens that the user
     * creates inherit them. */
    struct access_creators creators;
};

#define ACCESS_GROUPS_FOREACH(group, user)                                                         \
    for (const char *group = (user)->groups; *group != '\0'; group += strlen(group) + 1)
/* Returns false if the user would exceed a limit. Ignores an empty name. */
bool access_add_group(struct access_user *user, const char *name);

/* Returns the role's name, or NULL for ACCESS_NOBODY. */
const char *access_role_name(enum access_role role);
bool access_role_find(const char *name, enum access_role *ret_role);

/* Who may call a route. The zero value is the strictest. */
enum access_rule {
    RULE_OWNER,          /* Cluster administrators only; RBAC bindings cannot grant it. */
    RULE_LOCAL_OWNER,    /* Like RULE_OWNER, but only on the node's own socket. */
    RULE_OWNER_OR_NODE,  /* Cluster administrators and anonymous peer tunnels. */
    RULE_NODE,           /* Only anonymous peer tunnels. */
    RULE_ADMIN,          /* Any administrator; the handler restricts them to their namespace. */
    RULE_CLUSTER_VIEWER, /* For responses that cover all namespaces. */
    RULE_CLUSTER_VIEWER_OR_NODE, /* Cluster viewers and anonymous peer tunnels. */
    /* Like RULE_CLUSTER_VIEWER. As for a kubelet, "get" on nodes/metrics also grants it. */
    RULE_NODE_METRICS,
    RULE_VIEWER, /* A user who can view at least one namespace. */
    RULE_AUTHENTICATED,
    /* These need a permission for the resource that the query names. */
    RULE_QUERY_LOGS,
    RULE_QUERY_HISTORY,
    RULE_QUERY_PVC,
    RULE_QUERY_EXEC, /* For any pod of the namespace. */
    RULE_QUERY_INGRESSES,
    RULE_PUBLIC,
    /* The route does not exist. Bindings still apply, because an access review may ask about any
     * path. */
    RULE_UNSERVED,
    RULE_RESOURCE,        /* Decided by verb, group, resource, namespace and name. */
    RULE_RESOURCE_CREATE, /* Like RULE_RESOURCE, but the verb is always "create", as for exec. */
};

static inline bool access_rule_reads_query(enum access_rule rule)
{
    return rule == RULE_QUERY_LOGS || rule == RULE_QUERY_HISTORY || rule == RULE_QUERY_PVC ||
           rule == RULE_QUERY_EXEC || rule == RULE_QUERY_INGRESSES;
}

/* The authorization attributes of a request, as in Kubernetes. Only `path` may be NULL. */
struct access_attrs {
    const char
        *verb; /* get, list, watch, create, update, patch, delete, deletecollection or "*". */
    const char *path;      /* A non-resource path such as "/metrics", or NULL for a resource. */
    enum access_rule rule; /* The rule for `path`. */
    const char *group, *resource, *subresource;
    const char *namespace_name; /* "" for all namespaces or a cluster-scoped resource. */
    const char *name;           /* "" for the collection. */
};

bool access_permits(const struct access_user *user, const struct access_attrs *attrs);
bool access_verb_reads(const char *verb);
bool access_writes_status(const struct access_attrs *attrs);
/* Returns true if a ClusterRole's `nonResourceURLs` can grant access to paths that have this
 * rule. */
bool access_rule_is_bindable(enum access_rule rule);
/* Returns true for a cluster administrator, who has full access, including to the nodes. */
bool access_is_owner(const struct access_user *user);
/* Appends the user's identity in the form that a request forwarded to a peer carries. */
void access_format(const struct access_user *user, struct buf *text);

#endif
