/* Attaches routes to the listeners that allow them. */
#include <string.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/kube/shoal.h"
#include "src/core/service/services_internal.h"
#include "store/objects.h"

/* The comparisons for attaching the routes of one kind in one namespace, which take a few
 * milliseconds. That is enough for 1,500 routes that each try all 64 listeners of a Gateway. */
#define ATTACH_WORK_MAX ((size_t)1 << 18)
/* The cost, in comparisons, of looking up a parent and of adding an attachment. */
#define PARENT_WORK     16
#define ATTACHMENT_WORK 32
/* The combinations of listener and host name of one route. */
#define ATTACHMENTS_MAX 256

static const struct model_gateway_problem no_problem = {.reason = NULL};

/* ---- Gateways */

static struct ingress_record *find_gateway_record(const struct ingress_table *table,
                                                  enum model_gateway_kind kind,
                                                  const char *namespace_name, const char *name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct ingress_record *record =
        model_gateway_key(kind, namespace_name, name, key) ? ingress_table_find(table, key) : NULL;
    return record != NULL && record->gateway != NULL ? record : NULL;
}

/* Accepts only the ports of the ingress proxy, so that a tenant cannot take other ports of the
 * nodes. */
static struct model_gateway_problem accept_listener(const struct ingress_table *table,
                                                    const struct model_gateway_listener *listener)
{
    static const uint16_t standard_ports[] = {80, 443};
    if (listener->problem.reason != NULL)
        return listener->problem;
    if (listener->port == standard_ports[listener->is_https] ||
        (listener->port != 0 && listener->port == table->ports[listener->is_https]))
        return no_problem;
    return (struct model_gateway_problem){
        "PortUnavailable", "the ingress proxy serves HTTP on port 80 and HTTPS on port 443", NULL};
}

static void accept_gateway(const struct ingress_table *table, struct ingress_record *record)
{
    struct gateway_report *report = &record->gateway->report;
    const struct ingress_record *class =
        find_gateway_record(table, MODEL_GATEWAY_CLASS, "", report->spec.class_name);
    report->is_own = class != NULL && class->gateway->report.spec.is_for_shoal;
    record->is_served = report->is_own;
    if (!report->is_own)
        return;
    record->gateway->since_wall_ms = max_u64(record->created_wall_ms, class->created_wall_ms);
    report->accepted = report->spec.problem.reason != NULL ? report->spec.problem
                                                           : class->gateway->report.spec.problem;
    for (size_t i = 0; i < report->spec.listeners_count; i++) {
        report->listeners[i].accepted = report->accepted;
        if (report->accepted.reason == NULL)
            report->listeners[i].accepted = accept_listener(table, &report->spec.listeners[i]);
    }
}

/* ---- Routes */

const struct ingress_record *gateways_find_parent(const struct ingress_table *table,
                                                  const struct model_gateway_ref *parent)
{
    return model_gateway_ref_is(parent, MODEL_GATEWAY_GROUP, "Gateway")
               ? find_gateway_record(table, MODEL_GATEWAY, parent->namespace_name, parent->name)
               : NULL;
}

bool gateways_names_listener(const struct model_gateway_ref *parent,
                             const struct model_gateway_listener *listener)
{
    return (parent->section[0] == '\0' || string_equal(parent->section, listener->name)) &&
           (parent->port == 0 || parent->port == listener->port);
}

struct attacher {
    const struct ingress_table *table;
    const struct store *store;
    bool is_draft; /* The route is being written. It attaches to any controller's Gateways. */
    /* The previous route. The members below are reused for routes of the same kind and
     * namespace. */
    const struct ingress_record *last;
    size_t work;
    bool has_labels;
    struct model_pairs labels;
    struct model_pair name_label;
};

static const struct model_pairs *namespace_labels(struct attacher *attacher, const char *name)
{
    struct model_key key;
    if (attacher->has_labels)
        return &attacher->labels;
    const struct store_object *object = model_key_set(&key, MODEL_KIND_NAMESPACE, NULL, name)
                                            ? store_object(attacher->store, MODEL_KEY_TEXT(&key))
                                            : NULL;
    attacher->has_labels = true;
    /* Built-in namespaces are not stored, but every namespace has this label. */
    attacher->name_label = (struct model_pair){"kubernetes.io/metadata.name", name};
    attacher->labels = object != NULL ? KUBE_METADATA(object)->labels
                                      : (struct model_pairs){&attacher->name_label, 1};
    return &attacher->labels;
}

static void attacher_reset(struct attacher *attacher)
{
    attacher->has_labels = false;
    attacher->work = 0;
}

static bool listener_allows(struct attacher *attacher, const struct attachment *candidate)
{
    const struct gateway_report *gateway = &candidate->gateway->gateway->report;
    const struct model_gateway_listener *listener = &gateway->spec.listeners[candidate->listener];
    const struct model_gateway_object *route = &candidate->route->gateway->report.spec;
    if (gateway->listeners[candidate->listener].accepted.reason != NULL ||
        !listener->takes[route->kind])
        return false;
    if (listener->is_for_own_namespace)
        return string_equal(route->namespace_name, gateway->spec.namespace_name);
    attacher->work += listener->selector_size;
    return listener->selector_size == 0 ||
           model_selector_matches(listener->selector,
                                  namespace_labels(attacher, route->namespace_name));
}

/* Returns true if `pattern` matches every name that `host` does. */
static bool pattern_includes(const char *pattern, const char *host)
{
    const size_t pattern_bytes = strlen(pattern), host_bytes = strlen(host);
    if (pattern[0] != '*')
        return pattern_bytes == 0 || string_equal(pattern, host);
    return host_bytes >= pattern_bytes &&
           string_equal(host + host_bytes - (pattern_bytes - 1), pattern + 1);
}

/* Adds the hosts that the route and the listener have in common. */
static void attach_hosts(struct attacher *attacher, struct gateway_record *route,
                         struct attachment attachment)
{
    const struct model_gateway_object *spec = &route->report.spec;
    const struct model_gateway_object *gateway = &attachment.gateway->gateway->report.spec;
    const char *own = gateway->listeners[attachment.listener].hostname;
    bool has_own = false;
    for (size_t i = 0; i < spec->hostnames_count || i == 0; i++) {
        const char *wanted = spec->hostnames_count > 0 ? spec->hostnames[i] : "";
        const bool is_own = pattern_includes(wanted, own);
        attacher->work++;
        if (is_own ? has_own : !pattern_includes(own, wanted))
            continue;
        has_own |= is_own;
        attacher->work += ATTACHMENT_WORK;
        attachment.host = is_own ? own : wanted;
        attachment.owner = is_own ? gateway->namespace_name : spec->namespace_name;
        MEM_GROW(route->attachments, route->attachments_count, route->attachments_capacity);
        route->attachments[route->attachments_count++] = attachment;
    }
}

static bool is_exhausted(const struct attacher *attacher, const struct gateway_record *route)
{
    return attacher->work > ATTACH_WORK_MAX || route->attachments_count > ATTACHMENTS_MAX;
}

static struct model_gateway_problem attach_to_parent(struct attacher *attacher,
                                                     struct gateway_record *route,
                                                     struct attachment attachment)
{
    const struct model_gateway_ref *parent = &route->report.spec.parents[attachment.parent];
    const struct model_gateway_object *gateway = &attachment.gateway->gateway->report.spec;
    const size_t count_before = route->attachments_count;
    bool is_named = false, is_allowed = false;
    for (size_t i = 0; i < gateway->listeners_count && !is_exhausted(attacher, route); i++) {
        attacher->work++;
        attachment.listener = i;
        if (!gateways_names_listener(parent, &gateway->listeners[i]))
            continue;
        is_named = true;
        if (!listener_allows(attacher, &attachment))
            continue;
        is_allowed = true;
        attach_hosts(attacher, route, attachment);
    }
    if (!is_named)
        return (struct model_gateway_problem){
            "NoMatchingParent", "the Gateway has no listener with this sectionName and port", NULL};
    if (!is_allowed)
        return (struct model_gateway_problem){
            "NotAllowedByListeners",
            "no accepted listener allows routes of this kind and namespace; see the status and "
            "allowedRoutes of the Gateway",
            NULL};
    if (route->attachments_count == count_before)
        return (struct model_gateway_problem){"NoMatchingListenerHostname",
                                              "no hostname of the route matches that of a listener",
                                              NULL};
    return no_problem;
}

static void attach_route(struct attacher *attacher, const struct ingress_record *record)
{
    struct gateway_record *route = record->gateway;
    struct gateway_report *report = &route->report;
    const struct ingress_record *last = attacher->last;
    if (last != NULL && (last->gateway->report.spec.kind != report->spec.kind ||
                         !string_equal(last->namespace_name, record->namespace_name)))
        attacher_reset(attacher);
    attacher->last = record;
    const size_t work_before = attacher->work;
    route->attachments_count = 0;
    report->is_own = false;
    const bool has_class = attacher->table->class_wall_ms != UINT64_MAX;
    const bool has_budget = has_class && !is_exhausted(attacher, route);
    attacher->work += has_class * PARENT_WORK * report->spec.parents_count;
    for (size_t i = 0; i < report->spec.parents_count; i++) {
        const struct ingress_record *gateway =
            has_budget ? gateways_find_parent(attacher->table, &report->spec.parents[i]) : NULL;
        struct gateway_parent_report *parent = &report->parents[i];
        *parent = (struct gateway_parent_report){gateway != NULL && gateway->is_served,
                                                 report->spec.problem, NULL};
        report->is_own |= parent->is_own;
        if (gateway != NULL && (parent->is_own || attacher->is_draft) &&
            parent->accepted.reason == NULL)
            parent->accepted = attach_to_parent(
                attacher, route,
                (struct attachment){.route = record, .gateway = gateway, .parent = i});
    }
    route->work = attacher->work - work_before;
    route->is_too_large = is_exhausted(attacher, route);
    if (route->is_too_large)
        route->attachments_count = 0;
}

static void charge_route(struct ingress_record *record)
{
    const struct gateway_record *route = record->gateway;
    record->is_served = route->report.is_own;
    record->usage = (struct ingress_usage){route->attachments_count == 0, 0, record->body_bytes};
    for (size_t i = 0; i < route->attachments_count; i++) {
        record->usage.routes_count += max_u64(route->entries_count, 1);
        record->usage.size_bytes +=
            route->entries_bytes + route->entries_count * strlen(route->attachments[i].host);
    }
}

static bool is_route_record(const struct ingress_record *record)
{
    return record->gateway != NULL &&
           model_gateway_kinds[record->gateway->report.spec.kind].is_route;
}

void gateways_attach(struct ingress_table *table, const struct store *store)
{
    struct attacher attacher = {.table = table, .store = store};
    table->class_wall_ms = UINT64_MAX;
    for (size_t i = 0; i < table->records_count; i++) {
        struct gateway_record *state = table->records[i]->gateway;
        if (state != NULL && state->report.spec.kind == MODEL_GATEWAY) {
            accept_gateway(table, table->records[i]);
        } else if (state != NULL && state->report.spec.kind == MODEL_GATEWAY_CLASS) {
            state->report.is_own = state->report.spec.is_for_shoal;
            state->report.accepted = state->report.spec.problem;
            if (state->report.is_own)
                table->class_wall_ms =
                    min_u64(table->class_wall_ms, table->records[i]->created_wall_ms);
        }
    }
    for (size_t i = 0; i < table->records_count; i++)
        if (is_route_record(table->records[i])) {
            attach_route(&attacher, table->records[i]);
            charge_route(table->records[i]);
        }
    attacher_reset(&attacher);
}

bool gateways_attach_draft(const struct ingress_table *table, const struct store *store,
                           const struct ingress_record *stored, struct ingress_record *record,
                           struct buf *reason)
{
    const enum model_gateway_kind kind = record->gateway->report.spec.kind;
    struct attacher attacher = {.table = table, .store = store, .is_draft = true};
    if (kind == MODEL_GATEWAY)
        accept_gateway(table, record);
    if (!is_route_record(record))
        return true;
    for (size_t i = 0; i < table->records_count; i++) {
        const struct ingress_record *other = table->records[i];
        if (other != stored && other->gateway != NULL && other->gateway->report.spec.kind == kind &&
            string_equal(other->namespace_name, record->namespace_name))
            attacher.work += other->gateway->work;
    }
    attach_route(&attacher, record);
    attacher_reset(&attacher);
    charge_route(record);
    if (!record->gateway->is_too_large || (stored != NULL && stored->gateway->is_too_large))
        return true;
    buf_printf(reason,
               "the route has more than %d combinations of listener and hostname, or its "
               "namespace has too many; name the listeners with sectionName",
               ATTACHMENTS_MAX);
    return false;
}
