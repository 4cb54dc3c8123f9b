/* Every way in which something outside a namespace relies on its contents, or gives its accounts
 * rights (docs/adr/0310). tests/unit/api/test_references.c compares the table with the schemas. */
#ifndef SHOAL_API_AUTH_NAMESPACE_REFERENCES_H
#define SHOAL_API_AUTH_NAMESPACE_REFERENCES_H

#include "api/api.h"
#include "model/kind.h"
#include "service/service.h"

#define REFERENCES_SYSTEM_NAMESPACE "kube-system"

enum reference_effect {
    REFERENCE_HARMLESS,
    REFERENCE_GRANT, /* The owner of something shares only that. The namespace stays confined. */
    REFERENCE_TRUST, /* The namespace must be trusted. */
};

struct reference {
    const struct model_kind_info *kind;
    /* A dotted field and all below it, where lists are implied. "" for what no field names. */
    const char *path;
    enum reference_effect effect;
    const char *reason;
    /* Appends the target of a value: a namespace, or HOST:PORT. A row with REFERENCE_TRUST has
     * this function, or its reason names the file that enforces it. */
    void (*find)(struct bytes value, struct buf *found);
};
extern const struct reference references[];
extern const size_t references_count;

/* Returns a new map from the namespaces that a canonical object needs to be trusted, to why. */
json_t *references_of(struct api *api, const struct model_key *key, struct bytes body);
/* The same for the settings of the identity provider. */
json_t *references_of_provider(struct api *api, struct bytes settings);
/* Returns the key of an object through which the cluster relies on the namespace, or NULL. It is
 * valid until an object changes. */
const char *references_find(struct api *api, const char *namespace_name);
/* Returns true if the cluster calls a server on this TCP port, which may be one of a node. */
bool references_use_port(struct api *api, uint16_t port);
void references_on_change(struct api *api, struct bytes key);

/* ---- server_name_owners.c. The keys of `targets` are results of `find`. */
/* Returns a new map from the namespaces behind the targets to the same values. */
json_t *servers_resolve(struct api *api, json_t *targets);
/* Returns true if an Ingress, a Gateway or a route names the host of a target. */
bool servers_are_claimed(json_t *targets, struct bytes body);
bool servers_use_port(const struct services *services, json_t *targets, uint16_t port);
/* Adds to the set `owners` the namespaces whose routes may get a request for the host. */
void servers_add_route_owners(const struct services *services, const char *host, json_t *owners);

#endif
