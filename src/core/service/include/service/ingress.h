/* Decides which namespace owns each Ingress host, and which Ingresses fit their namespace's budget
 * (docs/adr/0056). Both derive from the stored objects alone, so all nodes agree.
 *
 * A host belongs to the namespace of the oldest Ingress that has a route for it. A wildcard and ""
 * (rules without a host) count as separate hosts. Ingresses of other controllers are ignored.
 *
 * Gateways and their routes claim hosts and use the budget in the same way (docs/adr/0238). Unless
 * a function takes a decoded Ingress, its keys can also be theirs. */
#ifndef SHOAL_SERVICE_INGRESS_H
#define SHOAL_SERVICE_INGRESS_H

#include "base/arena.h"
#include "model/decode/ingress.h"
#include "service/service.h"

/* Per-namespace Ingress budget. The oldest Ingresses are admitted first. */
#define INGRESS_ROUTES_MAX       4096
#define INGRESS_CERTIFICATES_MAX 512
/* Maximum size of the Ingress objects plus the strings of their expanded routes. */
#define INGRESS_BYTES_MAX ((size_t)3 << 20)

/* Returns the namespace that owns exactly this host, or NULL. O(log n). */
const char *services_host_owner(const struct services *services, const char *host);
/* Returns true if `wildcard` is one, such as "*.example.com", and matches the host. */
bool ingress_wildcard_covers(const char *wildcard, const char *host);
/* Returns a host that the wildcard covers and another namespace owns, or NULL. O(hosts). */
const char *services_foreign_host_under(const struct services *services, const char *wildcard,
                                        const char *namespace_name);
/* Returns true if the Ingress with this key is for Shoal and within the budget. O(log n). */
bool services_ingress_is_admitted(const struct services *services, const char *key);
/* Returns false if the object with this key and body adds nothing to the proxy. Otherwise sets its
 * routes and certificates, which are valid as long as both `arena` and the Service table. Release
 * them with `model_ingress_fini`. Serve only the routes whose namespace owns their host. */
bool services_ingress_routes(const struct services *services, const char *key, struct bytes body,
                             struct arena *arena, struct model_ingress *ret_ingress);

/* The keys of the older Ingresses that decide about a model's route. Either may be NULL. */
struct endpoint_rivals {
    const char *receiver; /* Gets the model's requests, because it names the same model or none. */
    const char *rules;    /* Has the endpoint's access rules, if the model's restrict access too. */
};
/* Takes a route of the model's Ingress, which has `key`. O(routes of its namespace). */
struct endpoint_rivals services_endpoint_rivals(const struct services *services, const char *key,
                                                const struct model_ingress_route *route);

/* Visits the problems that keep the Ingress from being served as written. `reason` is an Event
 * reason. */
typedef void ingress_problem_visit(void *context, const char *reason, const char *message);
void services_each_ingress_problem(const struct services *services, const char *key,
                                   ingress_problem_visit *visit, void *context);

/* Visits the keys of the Ingresses whose problems have changed since `revision`, and of the objects
 * of the Gateway API whose reports or routes have. Returns the revision for the next call; start
 * with 0. O(n) if any has changed. */
uint64_t services_each_changed_ingress(const struct services *services, uint64_t revision,
                                       void (*visit)(void *context, const char *key),
                                       void *context);

/* Checks an Ingress that Shoal would serve before it is written under `key` as `size_bytes` of
 * JSON. Returns false and appends the reason if it adds another namespace's host or an unenforced
 * annotation, or exceeds the budget. What the stored version already has is accepted, so that the
 * Ingress stays editable. */
bool services_ingress_allows(const struct services *services, const char *key,
                             const struct model_ingress *ingress, size_t size_bytes,
                             struct buf *reason);
/* Shoal starts to serve the Ingresses of another controller when their IngressClass is deleted or
 * names Shoal. Returns false and appends the reason if one would take another namespace's host.
 * A NULL `class_name` stands for all classes. */
bool services_may_serve_class(const struct services *services, const char *class_name,
                              struct buf *reason);

#endif
