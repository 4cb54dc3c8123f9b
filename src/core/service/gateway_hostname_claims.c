/* Decides what Gateways and routes claim, and checks their writes (docs/adr/0246). A hostname is a
 * claim from the moment it is written, whether or not it is served. Only a write of the object
 * itself can therefore add a claim, and that write is checked here. */
#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "service/refresh.h"
#include "src/core/service/services_internal.h"

/* The labels in the hostnames of a namespace. Each costs a lookup after a change. The budget for
 * routes does not limit them, because they need not be served. */
#define HOSTNAME_LABELS_MAX 16384

static const struct model_gateway_object *spec_of(const struct ingress_record *record)
{
    return &record->gateway->report.spec;
}

static bool is_gateway_ref(const struct model_gateway_ref *ref)
{
    return model_gateway_ref_is(ref, MODEL_GATEWAY_GROUP, "Gateway");
}

/* A guest is a route that names a Gateway of another namespace. */
static bool is_guest(const struct ingress_record *record)
{
    const struct model_gateway_object *spec = spec_of(record);
    for (size_t i = 0; i < spec->parents_count; i++)
        if (is_gateway_ref(&spec->parents[i]) &&
            !string_equal(spec->parents[i].namespace_name, spec->namespace_name))
            return true;
    return false;
}

/* ---- Catch-alls. Neither a listener nor a route claims anything by having no hostname, but a pair
 * of them claims all other hosts for the Gateway's namespace, whatever `allowedRoutes` says. */

/* `record` may be NULL. */
static bool is_catch_all_route(const struct ingress_record *record)
{
    return record != NULL && spec_of(record)->problem.reason == NULL &&
           spec_of(record)->hostnames_count == 0;
}

static bool is_catch_all_listener(const struct ingress_record *gateway, size_t index)
{
    const struct model_gateway_listener *listener = &spec_of(gateway)->listeners[index];
    return gateway->is_served && spec_of(gateway)->problem.reason == NULL &&
           listener->problem.reason == NULL && listener->hostname[0] == '\0';
}

/* `gateway` may be NULL. */
static bool names_catch_all(const struct model_gateway_ref *parent,
                            const struct ingress_record *gateway)
{
    for (size_t i = 0; gateway != NULL && i < spec_of(gateway)->listeners_count; i++)
        if (is_catch_all_listener(gateway, i) &&
            gateways_names_listener(parent, &spec_of(gateway)->listeners[i]))
            return true;
    return false;
}

static bool may_claim_for(const struct ingress_record *half, const char *namespace_name)
{
    const char *owner = spec_of(half)->catch_all_owner;
    return owner[0] == '\0' || string_equal(owner, namespace_name);
}

/* ---- Claims */

static void claim_hosts(struct ingress_table *table, const struct ingress_record *record)
{
    const struct model_gateway_object *spec = spec_of(record);
    struct host_owner claim = {
        .namespace_name = record->namespace_name, .is_guest = is_guest(record), .record = record};
    for (size_t i = 0; i < record->hosts_count; i++) {
        claim.host = record->hosts[i];
        claim.since_wall_ms = ingress_record_since(record, claim.host.name, table->class_wall_ms);
        claim.origin_wall_ms = ingress_record_since(record, claim.host.name, 0);
        ingress_table_add_claim(table, claim);
    }
    for (size_t i = 0; i < spec->parents_count && is_catch_all_route(record); i++) {
        const struct ingress_record *gateway = gateways_find_parent(table, &spec->parents[i]);
        if (names_catch_all(&spec->parents[i], gateway) &&
            may_claim_for(record, gateway->namespace_name) &&
            may_claim_for(gateway, gateway->namespace_name))
            ingress_table_add_claim(
                table, (struct host_owner){
                           .host = {"", false},
                           .namespace_name = gateway->namespace_name,
                           .since_wall_ms = max_u64(
                               ingress_record_since(record, "", 0),
                               ingress_record_since(gateway, "", gateway->gateway->since_wall_ms)),
                           .origin_wall_ms = max_u64(ingress_record_since(record, "", 0),
                                                     ingress_record_since(gateway, "", 0)),
                           .record = record});
    }
}

void gateways_claim(struct ingress_table *table)
{
    for (size_t i = 0; i < table->records_count && table->class_wall_ms != UINT64_MAX; i++)
        if (table->records[i]->gateway != NULL)
            claim_hosts(table, table->records[i]);
}

/* ---- Writes of catch-alls. Each half alone is harmless, so it is accepted. But another node may
 * be writing the other half, so it records that it can never claim what now has another owner. */

static bool is_competitor_half(const struct model_gateway_object *spec, const char *owner)
{
    bool is_competitor = false;
    for (size_t i = 0; i < spec->listeners_count; i++)
        is_competitor |=
            spec->listeners[i].hostname[0] == '\0' && !string_equal(spec->namespace_name, owner);
    /* The object has no defaults yet, and they can turn a null group or kind into a Gateway's. */
    for (size_t i = 0; i < spec->parents_count && spec->hostnames_count == 0; i++)
        is_competitor |= (is_gateway_ref(&spec->parents[i]) || spec->problem.reason != NULL) &&
                         !string_equal(spec->parents[i].namespace_name, owner);
    return is_competitor;
}

const char *services_catch_all_competitor(const struct services *services,
                                          enum model_gateway_kind kind, const char *namespace_name,
                                          struct bytes body)
{
    const struct host_owner *owner = ingress_table_receiver(&services->ingresses, "");
    struct model_gateway_object spec;
    if (owner == NULL)
        return NULL;
    model_gateway_decode(kind, namespace_name, body, &spec);
    const bool is_competitor = is_competitor_half(&spec, owner->namespace_name);
    model_gateway_fini(&spec);
    return is_competitor ? owner->namespace_name : NULL;
}

/* `stored` is NULL for a new object. */
static bool had_catch_all_parent(const struct ingress_record *stored,
                                 const struct model_gateway_ref *parent)
{
    for (size_t i = 0; is_catch_all_route(stored) && i < spec_of(stored)->parents_count; i++) {
        const struct model_gateway_ref *ref = &spec_of(stored)->parents[i];
        if (is_gateway_ref(ref) && string_equal(ref->namespace_name, parent->namespace_name) &&
            string_equal(ref->name, parent->name) && string_equal(ref->section, parent->section) &&
            ref->port == parent->port)
            return true;
    }
    return false;
}

static bool catch_all_parents_are_allowed(const struct ingress_table *table,
                                          const struct ingress_record *stored,
                                          const struct ingress_record *route, struct buf *reason)
{
    for (size_t i = 0; is_catch_all_route(route) && i < spec_of(route)->parents_count; i++) {
        const struct model_gateway_ref *parent = &spec_of(route)->parents[i];
        if (is_gateway_ref(parent) && !had_catch_all_parent(stored, parent) &&
            names_catch_all(parent, gateways_find_parent(table, parent)) &&
            !ingress_table_host_is_free(table, "", parent->namespace_name, reason))
            return false;
    }
    return true;
}

bool gateways_is_half(const struct ingress_record *record, const char *owner)
{
    /* No namespace is named "", so the first call tests only whether the object is half of a
     * catch-all. */
    return record->gateway != NULL && is_competitor_half(spec_of(record), "") &&
           (owner == NULL || !is_competitor_half(spec_of(record), owner));
}

static bool had_catch_all_listener(const struct ingress_record *stored,
                                   const struct model_gateway_listener *listener)
{
    for (size_t i = 0; i < spec_of(stored)->listeners_count; i++) {
        const struct model_gateway_listener *old = &spec_of(stored)->listeners[i];
        if (old->hostname[0] == '\0' && old->problem.reason == NULL &&
            string_equal(old->name, listener->name) && old->port == listener->port)
            return true;
    }
    return false;
}

bool gateways_extends_half(const struct ingress_record *stored, const struct ingress_record *record)
{
    const struct model_gateway_object *old = spec_of(stored), *spec = spec_of(record);
    bool extends =
        old->problem.reason != NULL || !may_claim_for(stored, spec->catch_all_owner) ||
        (spec->kind == MODEL_GATEWAY && !string_equal(old->class_name, spec->class_name));
    for (size_t i = 0; i < spec->listeners_count; i++)
        extends |= spec->listeners[i].hostname[0] == '\0' &&
                   spec->listeners[i].problem.reason == NULL &&
                   !had_catch_all_listener(stored, &spec->listeners[i]);
    for (size_t i = 0; i < spec->parents_count; i++)
        extends |=
            is_gateway_ref(&spec->parents[i]) && !had_catch_all_parent(stored, &spec->parents[i]);
    return extends && spec->problem.reason == NULL;
}

/* ---- Writes of hostnames */

/* Returns true if a listener of the namespace lets the route serve the host, as `owner`'s. */
static bool is_attached(const struct ingress_record *route, const char *host, const char *owner,
                        const char *gateway_namespace)
{
    for (size_t i = 0; route->gateway != NULL && i < route->gateway->attachments_count; i++) {
        const struct attachment *attachment = &route->gateway->attachments[i];
        if (string_equal(attachment->host, host) && string_equal(attachment->owner, owner) &&
            (gateway_namespace == NULL ||
             string_equal(attachment->gateway->namespace_name, gateway_namespace)))
            return true;
    }
    return false;
}

/* Returns true if the owner of the host, or of its wildcard, has a listener that admits the route
 * for it. The route is then a guest, so its claim loses to that of a listener for the very host. */
static bool is_invited(const struct host_owner *receiver, const struct ingress_record *route,
                       const char *host)
{
    const char *inviter = receiver->namespace_name;
    return !string_equal(receiver->host.name, host)
               ? is_attached(route, host, route->namespace_name, inviter)
               : !receiver->is_guest && is_attached(route, host, inviter, inviter);
}

/* Returns true if the host is held by a guest that only waits for this Gateway. Otherwise a Gateway
 * could not be created after the routes that share its host. */
static bool is_awaited(const struct ingress_table *table, const struct host_owner *receiver,
                       const struct ingress_record *gateway, const char *host)
{
    bool is_named = false;
    if (!receiver->is_guest || !string_equal(receiver->host.name, host) ||
        ingress_table_is_covered(table, host, gateway->namespace_name))
        return false;
    for (size_t i = 0; i < table->records_count; i++)
        if (is_attached(table->records[i], host, receiver->namespace_name, NULL))
            return false;
    const struct model_gateway_object *route = spec_of(receiver->record);
    for (size_t i = 0; i < route->parents_count; i++)
        is_named |= string_equal(route->parents[i].namespace_name, gateway->namespace_name);
    return is_named;
}

/* `record` may be NULL. */
static size_t count_labels(const struct ingress_record *record)
{
    size_t count = 0;
    for (size_t i = 0; record != NULL && i < record->hosts_count; i++)
        for (const char *at = record->hosts[i].name; at != NULL; at = strchr(at + 1, '.'))
            count++;
    return count;
}

static bool hostnames_fit(const struct ingress_table *table, const struct ingress_record *stored,
                          const struct ingress_record *record, struct buf *reason)
{
    size_t count = count_labels(record);
    if (count <= count_labels(stored))
        return true;
    for (size_t i = 0; i < table->records_count; i++) {
        const struct ingress_record *other = table->records[i];
        if (other != stored && other->gateway != NULL &&
            string_equal(other->namespace_name, record->namespace_name))
            count += count_labels(other);
    }
    if (count > HOSTNAME_LABELS_MAX)
        buf_printf(reason,
                   "the hostnames in the Gateways and routes of a namespace can have %d labels in "
                   "total; use wildcards",
                   HOSTNAME_LABELS_MAX);
    return count <= HOSTNAME_LABELS_MAX;
}

static bool hostnames_are_allowed(const struct ingress_table *table,
                                  const struct ingress_record *stored,
                                  const struct ingress_record *record, struct buf *reason)
{
    /* A claim that is no longer a guest's could now win. */
    const bool is_stronger = stored != NULL && is_guest(stored) && !is_guest(record);
    for (size_t i = 0; i < record->hosts_count; i++) {
        const char *host = record->hosts[i].name;
        const struct host_owner *receiver = ingress_table_receiver(table, host);
        if (!is_stronger && ingress_record_has_host(stored, host))
            continue;
        if (receiver != NULL &&
            (spec_of(record)->kind == MODEL_GATEWAY ? is_awaited(table, receiver, record, host)
                                                    : is_invited(receiver, record, host)))
            continue;
        if (ingress_table_host_is_free(table, host, record->namespace_name, reason))
            continue;
        if (is_guest(record))
            buf_append_text(reason, ", or a Gateway of that namespace that allows this route");
        return false;
    }
    return true;
}

/* ---- Writes of classes. Claims start with the first class that names Shoal. They are then newer
 * than those of the Ingresses, but that does not protect the names under a wildcard. */

static bool spares_ingresses(const struct ingress_table *table, const struct ingress_record *record,
                             struct buf *reason)
{
    for (size_t i = 0; record->gateway != NULL && i < record->hosts_count; i++) {
        const char *host = record->hosts[i].name;
        if (ingress_table_claim_loses(table, host, UINT64_MAX) ||
            ingress_table_host_is_free(table, host, record->namespace_name, reason))
            continue;
        buf_printf(reason, " in the %s %s, or delete that object first",
                   model_gateway_kinds[spec_of(record)->kind].info.name,
                   strchr(record->key, '/') + 1);
        return false;
    }
    return true;
}

static bool class_is_allowed(const struct ingress_table *table, const struct ingress_record *stored,
                             const struct ingress_record *record, struct buf *reason)
{
    if (!spec_of(record)->is_for_shoal)
        return true;
    if (stored != NULL && !spec_of(stored)->is_for_shoal) {
        buf_append_text(reason,
                        "controllerName cannot change; delete the class and create it again");
        return false;
    }
    for (size_t i = 0; i < table->records_count && table->class_wall_ms == UINT64_MAX; i++)
        if (!spares_ingresses(table, table->records[i], reason))
            return false;
    return true;
}

static bool claims_are_allowed(const struct ingress_table *table,
                               const struct ingress_record *stored,
                               const struct ingress_record *record, struct buf *reason)
{
    return table->class_wall_ms == UINT64_MAX ||
           (hostnames_are_allowed(table, stored, record, reason) &&
            catch_all_parents_are_allowed(table, stored, record, reason));
}

bool services_gateway_allows(const struct services *services, const struct store *store,
                             const char *key, struct bytes body, struct buf *reason)
{
    const struct ingress_table *table = &services->ingresses;
    const struct ingress_record *stored = ingress_table_find(table, key);
    struct ingress_record *record = ingress_record_draft(stored, key, body);
    const bool is_allowed =
        record->gateway == NULL ||
        (class_is_allowed(table, stored, record, reason) &&
         hostnames_fit(table, stored, record, reason) &&
         gateways_attach_draft(table, store, stored, record, reason) &&
         claims_are_allowed(table, stored, record, reason) &&
         (!record->is_served ||
          ingress_table_has_room(table, stored, record->namespace_name, record->usage, reason)));
    ingress_record_free(record);
    return is_allowed;
}
