/*
 * What a role permits. A user has a role (view, edit, admin) in one namespace or in the whole
 * cluster. Routes name a rule, and a table says what each resource needs. Bindings can give more:
 * rbac.h. Pure.
 */
#ifndef SHOAL_API_PERMITS_H
#define SHOAL_API_PERMITS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"
#include "spec/kind.h"

#define ACCESS_NAME_CHARS_MAX 63
#define ACCESS_HASH_BYTES     32
/* "system:serviceaccount:NAMESPACE:NAME" */
#define ACCESS_USER_CHARS_MAX (22 + SPEC_NAMESPACE_CHARS_MAX + 1 + SPEC_NAME_CHARS_MAX)

/* Each may do what those before it may. */
enum access_role {
    ACCESS_NOBODY, /* has shown nothing */
    ACCESS_NONE,   /* is known, and may do what bindings give it */
    ACCESS_VIEW,
    ACCESS_EDIT,
    ACCESS_ADMIN,
};

struct access_user {
    char name[ACCESS_USER_CHARS_MAX + 1];
    enum access_role role;
    /* "": the whole cluster. Otherwise the credential is confined: neither its role nor a binding
     * to its name counts outside of this namespace. */
    char namespace_name[SPEC_NAMESPACE_CHARS_MAX + 1];
    bool is_node; /* a peer tunnel that names no user; the role is ACCESS_NOBODY */
    /* Of the key of the pod or Secret with which the token expires. It only triggers a new check.
     */
    uint64_t bound_hash;
    /* Of the access that was shown; ended by 0: none was needed. Of a service account only the end.
     */
    uint8_t hash[ACCESS_HASH_BYTES];
    wall_ms_t ends_wall_ms;
};

/* NULL: no such role. */
const char *access_role_name(enum access_role role);
bool access_role_find(const char *name, enum access_role *ret_role);

/* Who may call a route. The zero value is the strictest. */
enum access_rule {
    RULE_OWNER,                  /* administrators of the whole cluster; no binding grants less */
    RULE_OWNER_OR_NODE,          /* also anonymous peer tunnels */
    RULE_ADMIN,                  /* any administrator; the handler limits it to their namespace */
    RULE_CLUSTER_VIEWER,         /* the response covers all namespaces */
    RULE_CLUSTER_VIEWER_OR_NODE, /* also anonymous peer tunnels */
    RULE_VIEWER,                 /* a viewer of any namespace */
    RULE_AUTHENTICATED,
    RULE_PUBLIC,
    RULE_UNSERVED,        /* no route: owners and bindings, as other programs may ask in reviews */
    RULE_RESOURCE,        /* decided by the verb, group, resource, namespace and name */
    RULE_RESOURCE_CREATE, /* the same, but the verb is "create" for any method, as for exec */
};

/* What a request asks for, as Kubernetes names it. Strings are never NULL but for `path`. */
struct access_wish {
    const char
        *verb; /* get, list, watch, create, update, patch, delete, deletecollection; "*": all */
    const char *path;      /* of what is no resource ("/metrics"); NULL: the following counts */
    enum access_rule rule; /* of `path` */
    const char *group, *resource, *subresource;
    const char *namespace_name; /* "": all namespaces, or a resource that has none */
    const char *name;           /* "": the collection */
};

bool access_permits(const struct access_user *user, const struct access_wish *wish);
/* Returns true if `nonResourceURLs` of a ClusterRole can grant a path with this rule. */
bool access_rule_is_bindable(enum access_rule rule);
/* An administrator of the whole cluster: nothing is kept from it, machines included. */
bool access_is_owner(const struct access_user *user);

#endif
