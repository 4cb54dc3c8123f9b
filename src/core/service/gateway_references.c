/* Completes the reports of the Gateway API once hosts and budgets are settled: which attachments
 * are served, and which references to Services and Secrets resolve. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "src/core/service/services_internal.h"
#include "store/objects.h"

/* The combinations of `from` and `to` in the ReferenceGrants of one namespace. */
#define GRANTS_MAX 4096

static const struct model_gateway_problem resolved = {.reason = NULL};
static const struct model_gateway_problem over_budget = {
    "OverBudget", "the namespace exceeds its limits for Ingresses, Gateways and routes", NULL};

const struct gateway_report *services_gateway_report(const struct services *services,
                                                     const char *key)
{
    const struct ingress_record *record = ingress_table_find(&services->ingresses, key);
    return record != NULL && record->gateway != NULL ? &record->gateway->report : NULL;
}

/* ---- ReferenceGrants */

static int compare_grants(const void *left, const void *right)
{
    const struct grant *a = left, *b = right;
    int order = strcmp(a->to_namespace, b->to_namespace);
    order = order != 0 ? order : strcmp(a->from_namespace, b->from_namespace);
    order = order != 0 ? order : strcmp(a->to_name, b->to_name);
    order = order != 0 ? order : strcmp(a->to_kind, b->to_kind);
    return order != 0 ? order : strcmp(a->from_kind, b->from_kind);
}

static void index_grants(struct ingress_table *table)
{
    const char *namespace_name = "";
    size_t left_count = 0;
    table->grants_count = 0;
    for (size_t i = 0; i < table->records_count; i++) {
        const struct gateway_record *state = table->records[i]->gateway;
        if (state == NULL || state->report.spec.kind != MODEL_REFERENCE_GRANT)
            continue;
        const struct model_gateway_object *spec = &state->report.spec;
        if (!string_equal(namespace_name, spec->namespace_name))
            left_count = GRANTS_MAX;
        namespace_name = spec->namespace_name;
        for (size_t j = 0; j < spec->from_count * spec->to_count && left_count > 0; j++) {
            const struct model_gateway_ref *from = &spec->from[j / spec->to_count];
            const struct model_gateway_ref *to = &spec->to[j % spec->to_count];
            left_count--;
            if (!string_equal(from->group, MODEL_GATEWAY_GROUP) || to->group[0] != '\0')
                continue;
            MEM_GROW(table->grants, table->grants_count, table->grants_capacity);
            table->grants[table->grants_count++] = (struct grant){
                namespace_name, to->kind, to->name, from->namespace_name, from->kind};
        }
    }
    if (table->grants_count > 0)
        ARRAY_SORT(table->grants, table->grants_count, compare_grants);
}

static bool is_granted(const struct ingress_table *table, const struct model_gateway_object *from,
                       const struct model_gateway_ref *to)
{
    const char *const names[] = {to->name, ""};
    if (string_equal(from->namespace_name, to->namespace_name))
        return true;
    for (size_t i = 0; i < 2 && table->grants_count > 0; i++) {
        const struct grant wanted = {to->namespace_name, to->kind, names[i], from->namespace_name,
                                     model_gateway_kinds[from->kind].info.name};
        if (bsearch(&wanted, table->grants, table->grants_count, sizeof(wanted), compare_grants))
            return true;
    }
    return false;
}

/* It is checked first, so that a report reveals nothing about another namespace. */
static struct model_gateway_problem not_permitted(const struct model_gateway_ref *ref)
{
    return (struct model_gateway_problem){
        "RefNotPermitted", "no ReferenceGrant in its namespace permits the reference to this name",
        ref->name};
}

/* ---- Services and Secrets */

struct model_gateway_problem gateways_check_backend(const struct services *services,
                                                    const struct model_gateway_object *route,
                                                    const struct model_gateway_ref *ref,
                                                    bool *ret_h2)
{
    static const char *const h2[] = {"kubernetes.io/h2c", "grpc", NULL};
    static const char *const encrypted[] = {"https", "kubernetes.io/wss", NULL};
    *ret_h2 = route->kind == MODEL_GRPC_ROUTE;
    if (!model_gateway_ref_is(ref, "", "Service"))
        return (struct model_gateway_problem){"InvalidKind", "a backend must be a Service",
                                              ref->name};
    if (!is_granted(&services->ingresses, route, ref))
        return not_permitted(ref);
    const struct service *service = services_find(services, ref->namespace_name, ref->name);
    if (service == NULL || service->spec == NULL)
        return (struct model_gateway_problem){"BackendNotFound", "the Service does not exist",
                                              ref->name};
    if (service->spec->type == KUBE_SERVICE_TYPE_EXTERNAL_NAME)
        return (struct model_gateway_problem){
            "InvalidKind",
            "the Service has type ExternalName; use one without a selector and an EndpointSlice",
            ref->name};
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        const struct model_service_port *port = &service->spec->ports[i];
        if (port->port != ref->port || port->protocol != MODEL_PROTOCOL_TCP)
            continue;
        *ret_h2 |= string_in_list(port->app_protocol, h2);
        if (!string_in_list(port->app_protocol, encrypted))
            return resolved;
        return (struct model_gateway_problem){
            "UnsupportedProtocol",
            "the appProtocol of the Service needs TLS, which is not supported", ref->name};
    }
    return (struct model_gateway_problem){"BackendNotFound", "the Service has no such TCP port",
                                          ref->name};
}

bool gateways_may_use_secret(const struct services *services,
                             const struct model_gateway_object *gateway,
                             const struct model_gateway_listener *listener)
{
    return listener->is_https && model_gateway_ref_is(&listener->certificate, "", "Secret") &&
           is_granted(&services->ingresses, gateway, &listener->certificate);
}

/* Adds the version of the Secret to `hash`. */
static struct model_gateway_problem
check_certificate_ref(const struct services *services, const struct store *store,
                      const struct model_gateway_object *gateway,
                      const struct model_gateway_listener *listener, uint64_t *hash)
{
    const struct model_gateway_ref *ref = &listener->certificate;
    struct model_key key;
    if (!listener->is_https)
        return resolved;
    if (!model_gateway_ref_is(ref, "", "Secret"))
        return (struct model_gateway_problem){"InvalidCertificateRef",
                                              "a certificate must be a Secret", ref->name};
    if (!gateways_may_use_secret(services, gateway, listener))
        return not_permitted(ref);
    const struct store_object *secret =
        model_key_set(&key, MODEL_KIND_SECRET, ref->namespace_name, ref->name)
            ? store_object(store, MODEL_KEY_TEXT(&key))
            : NULL;
    if (secret == NULL)
        return (struct model_gateway_problem){"InvalidCertificateRef", "the Secret does not exist",
                                              ref->name};
    *hash = hash64_pair(*hash, secret->version.hlc);
    return resolved;
}

/* ---- Reports. Each function returns `hash`, combined with everything that it has decided. */

static uint64_t hash_text(uint64_t hash, const char *text)
{
    return text != NULL ? hash64_string(text, hash) : hash64_pair(hash, 0);
}

static uint64_t hash_outcome(uint64_t hash, struct model_gateway_problem problem)
{
    return hash_text(hash_text(hash, problem.message), problem.subject);
}

static bool owns_host(const struct services *services, const char *namespace_name, const char *host)
{
    const char *owner = services_host_owner(services, host);
    return owner != NULL && string_equal(owner, namespace_name);
}

bool gateways_listener_is_open(const struct ingress_record *gateway, size_t index)
{
    const struct gateway_listener_report *listener = &gateway->gateway->report.listeners[index];
    return gateway->is_admitted && listener->accepted.reason == NULL &&
           listener->conflict.reason == NULL && gateway->gateway->report.address.reason == NULL;
}

/* A Gateway that wants its own address may be private, so it never falls back to the shared ones.
 */
static void find_address(const struct services *services, struct ingress_record *record)
{
    struct gateway_report *report = &record->gateway->report;
    const struct model_gateway_address *wanted = &report->spec.address;
    const struct floating_address *used = services_floating_at(
        services, wanted->requested_ip != 0 ? wanted->requested_ip : wanted->assigned_ip);
    const bool is_shared =
        !wanted->is_wanted || (wanted->requested_ip != 0 && used != NULL && used->ingress);
    report->ip = used != NULL && string_equal(used->gateway, record->key) ? used->ip : 0;
    report->address = resolved;
    if (report->ip == 0 && !is_shared)
        report->address = (struct model_gateway_problem){
            wanted->assigned_ip != 0 ? "AddressNotUsable" : "AddressNotAssigned",
            "the Gateway has no floating address that an AddressPool permits and nothing older "
            "uses; "
            "check the pools, then set the annotation " MODEL_ANNOTATION_FLOATING_ADDRESS
            " to auto",
            NULL};
}

static void find_conflicts(const struct services *services, struct ingress_record *record)
{
    struct gateway_report *report = &record->gateway->report;
    record->gateway->served = NULL;
    if (record->is_served && !record->is_admitted)
        report->accepted = over_budget;
    for (size_t i = 0; i < report->spec.listeners_count; i++) {
        struct gateway_listener_report *listener = &report->listeners[i];
        const char *host = report->spec.listeners[i].hostname;
        listener->routes_count = 0;
        listener->conflict = resolved;
        if (listener->accepted.reason == NULL && host[0] != '\0' &&
            !owns_host(services, record->namespace_name, host))
            listener->conflict = (struct model_gateway_problem){
                "HostnameConflict", "the host belongs to another namespace", host};
    }
}

/* Serves the attachments from `first` on that belong to one parent. Returns the index after them.
 */
static size_t serve_parent(const struct services *services, struct ingress_record *record,
                           size_t first)
{
    struct gateway_record *route = record->gateway;
    const size_t index = route->attachments[first].parent;
    struct gateway_parent_report *parent = &route->report.parents[index];
    bool is_any_served = false;
    size_t at = first;
    parent->lost_host = NULL;
    for (; at < route->attachments_count && route->attachments[at].parent == index; at++) {
        struct attachment *attachment = &route->attachments[at];
        struct gateway_record *gateway = attachment->gateway->gateway;
        const bool is_owned = owns_host(services, attachment->owner, attachment->host);
        bool is_counted = false;
        attachment->is_served =
            is_owned && record->is_admitted &&
            gateways_listener_is_open(attachment->gateway, attachment->listener);
        if (!is_owned)
            parent->lost_host = attachment->host;
        if (!attachment->is_served)
            continue;
        for (const struct attachment *other = gateway->served;
             other != NULL && other->route == record && !is_counted; other = other->next)
            is_counted = other->listener == attachment->listener;
        gateway->report.listeners[attachment->listener].routes_count += !is_counted;
        attachment->next = gateway->served;
        gateway->served = attachment;
        is_any_served = true;
    }
    if (is_any_served)
        parent->accepted = resolved;
    else if (!record->is_admitted)
        parent->accepted = over_budget;
    else if (parent->lost_host != NULL && parent->lost_host[0] != '\0')
        parent->accepted = (struct model_gateway_problem){
            "HostTaken", "the host belongs to another namespace", parent->lost_host};
    else if (parent->lost_host != NULL)
        parent->accepted = (struct model_gateway_problem){
            "HostTaken",
            "another namespace receives the requests for all other hosts; set hostnames, or if it "
            "no longer does, remove the annotation " MODEL_ANNOTATION_CATCH_ALL_OWNER
            " from the route and its Gateway",
            NULL};
    else
        parent->accepted = (struct model_gateway_problem){
            "NotAllowedByListeners", "the listener is not served; see the status of the Gateway",
            NULL};
    return at;
}

static uint64_t resolve_backend(const struct services *services, struct gateway_report *report,
                                const struct model_gateway_ref *ref, uint64_t hash)
{
    bool is_h2;
    const struct model_gateway_problem problem =
        gateways_check_backend(services, &report->spec, ref, &is_h2);
    if (report->references.reason == NULL)
        report->references = problem;
    return hash_text(hash64_pair(hash, is_h2), problem.message);
}

static uint64_t resolve_route(const struct services *services, struct ingress_record *record,
                              uint64_t hash)
{
    struct gateway_record *route = record->gateway;
    struct gateway_report *report = &route->report;
    for (size_t at = 0; at < route->attachments_count;)
        at = serve_parent(services, record, at);
    for (size_t i = 0; i < route->attachments_count; i++) {
        const struct attachment *attachment = &route->attachments[i];
        hash = hash64_pair(hash_text(hash, attachment->gateway->key),
                           attachment->is_served ? attachment->gateway->version_hlc : 0);
        hash = hash64_pair(hash64_pair(hash, attachment->listener),
                           attachment->gateway->gateway->report.ip);
    }
    for (size_t i = 0; i < report->spec.parents_count; i++) {
        if (route->is_too_large)
            report->parents[i].accepted = over_budget;
        hash =
            hash64_pair(hash_text(hash, report->parents[i].lost_host), report->parents[i].is_own);
        hash = hash_outcome(hash, report->parents[i].accepted);
    }
    report->references = record->is_admitted ? resolved : over_budget;
    for (size_t i = 0; i < report->spec.rules_count && record->is_admitted; i++) {
        const struct model_gateway_rule *rule = &report->spec.rules[i];
        for (size_t j = 0; j < rule->backends_count; j++)
            hash = resolve_backend(services, report, &rule->backends[j].ref, hash);
        if (rule->mirror.name != NULL)
            hash = resolve_backend(services, report, &rule->mirror, hash);
        if (rule->has_extension && report->references.reason == NULL)
            report->references = (struct model_gateway_problem){
                "InvalidKind", "filters of this type are not supported, so requests get an error",
                "ExtensionRef"};
    }
    return hash;
}

static uint64_t resolve_gateway(const struct services *services, const struct store *store,
                                const bool is_port_taken[static 2], struct gateway_record *gateway,
                                uint64_t hash)
{
    struct gateway_report *report = &gateway->report;
    for (size_t i = 0; i < report->spec.listeners_count; i++) {
        struct gateway_listener_report *listener = &report->listeners[i];
        listener->is_port_taken = is_port_taken[report->spec.listeners[i].is_https];
        listener->certificate = check_certificate_ref(services, store, &report->spec,
                                                      &report->spec.listeners[i], &hash);
        hash = hash_outcome(hash_outcome(hash, listener->conflict), listener->certificate);
        hash = hash64_pair(hash, 2 * listener->routes_count + listener->is_port_taken);
    }
    for (const struct attachment *at = gateway->served; at != NULL; at = at->next)
        hash = hash64_pair(hash_text(hash_text(hash, at->host), at->owner), at->listener);
    hash = hash64_pair(hash_text(hash, report->address.reason), report->ip);
    return hash_outcome(hash, report->accepted);
}

static void note_outcome(struct ingress_table *table, struct ingress_record *record, uint64_t hash,
                         uint64_t revision)
{
    hash = hash64_pair(hash, record->gateway->report.is_own);
    for (size_t i = 0; i < record->hosts_count; i++)
        hash = hash64_pair(hash, ingress_table_is_enclave(table, record, record->hosts[i].name));
    if (hash != record->problems_hash || record->revision == 0)
        table->revision = record->revision = revision;
    record->problems_hash = hash;
}

static bool is_own_gateway(const struct gateway_record *state)
{
    return state != NULL && state->report.is_own && state->report.spec.kind == MODEL_GATEWAY;
}

void gateways_resolve(struct services *services, const struct store *store)
{
    struct ingress_table *table = &services->ingresses;
    const uint64_t revision = table->revision + 1;
    bool is_port_taken[2];
    for (size_t i = 0; i < 2; i++)
        is_port_taken[i] = table->ports[i] != 0 &&
                           services_at_port(services, MODEL_PROTOCOL_TCP, table->ports[i]) != NULL;
    index_grants(table);
    for (size_t i = 0; i < table->records_count; i++)
        if (is_own_gateway(table->records[i]->gateway)) {
            find_address(services, table->records[i]);
            find_conflicts(services, table->records[i]);
        }
    for (size_t i = 0; i < table->records_count; i++) {
        struct ingress_record *record = table->records[i];
        const struct gateway_record *state = record->gateway;
        if (state == NULL || is_own_gateway(state))
            continue;
        const bool is_own_route =
            state->report.is_own && model_gateway_kinds[state->report.spec.kind].is_route;
        note_outcome(table, record, is_own_route ? resolve_route(services, record, 0) : 0,
                     revision);
    }
    for (size_t i = 0; i < table->records_count; i++) {
        struct ingress_record *record = table->records[i];
        if (is_own_gateway(record->gateway))
            note_outcome(table, record,
                         resolve_gateway(services, store, is_port_taken, record->gateway, 0),
                         revision);
    }
    services->references_stale = false;
}
