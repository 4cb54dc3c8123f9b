/* Builds the status of one object from the report of core/service and its previous status. The
 * previous one is needed because other controllers keep their own conditions and parents in it. */
#include "src/core/gateway/status.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"

/* The maxItems of a route's parents in the specification. */
#define STATUS_PARENTS_MAX 32

static const struct model_gateway_problem none = {.reason = NULL};

/* ---- Conditions */

/* A list of conditions that replaces `old`. */
struct conditions {
    const struct gateway_status_input *input;
    json_t *old, *list;
};

/* Starts with the conditions of other controllers, whose types must have a domain. */
static struct conditions conditions_of(const struct gateway_status_input *input, const json_t *old,
                                       json_t *status)
{
    struct conditions conditions = {input, json_object_get(old, "conditions"), json_array()};
    JSON_ARRAY_FOREACH (condition, conditions.old)
        if (strchr(field_text(condition, "type"), '/') != NULL)
            json_array_append(conditions.list, condition);
    json_object_set_new(status, "conditions", conditions.list);
    return conditions;
}

static void put_condition(const struct conditions *conditions, const char *type, bool is_true,
                          struct model_gateway_problem why)
{
    const char *status = is_true ? "True" : "False";
    const json_t *old = field_find(conditions->old, "type", type);
    buf_auto_t message = BUF_INIT;
    buf_printf(&message, "%s%s%s", string_or_empty(why.subject), why.subject != NULL ? ": " : "",
               why.message);
    json_t *condition = json_pack("{s:s, s:s, s:s, s:s, s:I}", "type", type, "status", status,
                                  "reason", why.reason, "message", buf_text(&message),
                                  "observedGeneration", (json_int_t)conditions->input->generation);
    if (!string_equal(field_text(old, "status"), status) ||
        json_object_set(condition, "lastTransitionTime",
                        json_object_get(old, "lastTransitionTime")) < 0)
        field_set_time(condition, "lastTransitionTime", conditions->input->now_wall_ms);
    json_array_append_new(conditions->list, condition);
}

/* Adds a condition that is true unless there is a problem. Its reason is then its type. */
static void put_outcome(const struct conditions *conditions, const char *type,
                        struct model_gateway_problem problem)
{
    put_condition(conditions, type, problem.reason == NULL,
                  problem.reason != NULL ? problem
                                         : (struct model_gateway_problem){type, "", NULL});
}

static struct model_gateway_problem with_reason(struct model_gateway_problem problem,
                                                const char *reason)
{
    problem.reason = problem.reason != NULL ? reason : NULL;
    return problem;
}

static struct model_gateway_problem first_of(struct model_gateway_problem first,
                                             struct model_gateway_problem second)
{
    return first.reason != NULL ? first : second;
}

/* ---- GatewayClasses and Gateways */

static void put_class(const struct gateway_status_input *input, json_t *status)
{
    /* Sorted, as the specification requires. */
    static const char *const features[] = {"GRPCRoute",
                                           "Gateway",
                                           "HTTPRoute",
                                           "HTTPRoute303RedirectStatusCode",
                                           "HTTPRoute307RedirectStatusCode",
                                           "HTTPRoute308RedirectStatusCode",
                                           "HTTPRouteBackendProtocolH2C",
                                           "HTTPRouteBackendProtocolWebSocket",
                                           "HTTPRouteBackendRequestHeaderModification",
                                           "HTTPRouteBackendTimeout",
                                           "HTTPRouteHostRewrite",
                                           "HTTPRouteMethodMatching",
                                           "HTTPRoutePathRedirect",
                                           "HTTPRoutePathRewrite",
                                           "HTTPRoutePortRedirect",
                                           "HTTPRouteQueryParamMatching",
                                           "HTTPRouteRequestMirror",
                                           "HTTPRouteRequestTimeout",
                                           "HTTPRouteResponseHeaderModification",
                                           "HTTPRouteSchemeRedirect",
                                           "ReferenceGrant"};
    const struct conditions conditions = conditions_of(input, input->old, status);
    json_t *list = json_array();
    put_outcome(&conditions, "Accepted", input->report->accepted);
    for (size_t i = 0; i < ARRAY_LENGTH(features); i++)
        json_array_append_new(list, json_pack("{s:s}", "name", features[i]));
    json_object_set_new(status, "supportedFeatures", list);
}

static json_t *supported_kinds(const struct model_gateway_listener *listener)
{
    static const enum model_gateway_kind kinds[] = {MODEL_HTTP_ROUTE, MODEL_GRPC_ROUTE};
    json_t *list = json_array();
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++)
        if (listener->takes[kinds[i]])
            json_array_append_new(list, json_pack("{s:s, s:s}", "group", MODEL_GATEWAY_GROUP,
                                                  "kind", model_gateway_kinds[kinds[i]].info.name));
    return list;
}

/* Returns why the listener has no usable certificate. */
static struct model_gateway_problem certificate_problem(const struct gateway_status_input *input,
                                                        size_t index)
{
    const struct model_gateway_listener *spec = &input->report->spec.listeners[index];
    const struct gateway_listener_report *listener = &input->report->listeners[index];
    if (listener->certificate.reason != NULL || !spec->is_https ||
        input->has_certificate(input->context, &spec->certificate))
        return listener->certificate;
    return (struct model_gateway_problem){
        "InvalidCertificateRef", "the Secret must have a PEM certificate in tls.crt, and tls.key",
        spec->certificate.name};
}

/* Appends the listener's status. Returns why it is not programmed. */
static struct model_gateway_problem put_listener(const struct gateway_status_input *input,
                                                 size_t index, json_t *list)
{
    static const struct model_gateway_problem
        port_taken = {"Pending", "a LoadBalancer Service has the port; give it another one", NULL},
        invalid_kind = {"InvalidRouteKinds", "only HTTPRoute and GRPCRoute are supported", NULL};
    const struct model_gateway_listener *spec = &input->report->spec.listeners[index];
    const struct gateway_listener_report *listener = &input->report->listeners[index];
    const struct model_gateway_problem certificate = certificate_problem(input, index);
    const struct model_gateway_problem accepted =
        first_of(first_of(input->report->accepted, listener->accepted), listener->conflict);
    const struct model_gateway_problem programmed = first_of(
        with_reason(first_of(first_of(accepted, certificate), input->report->address), "Invalid"),
        listener->is_port_taken ? port_taken : none);
    json_t *status =
        json_pack("{s:s, s:o, s:I}", "name", spec->name, "supportedKinds", supported_kinds(spec),
                  "attachedRoutes", (json_int_t)listener->routes_count);
    const struct conditions conditions = conditions_of(
        input, field_find(json_object_get(input->old, "listeners"), "name", spec->name), status);
    put_outcome(&conditions, "Accepted", accepted);
    put_outcome(&conditions, "Programmed", programmed);
    put_outcome(&conditions, "ResolvedRefs",
                first_of(certificate, spec->names_invalid_kind ? invalid_kind : none));
    if (listener->conflict.reason != NULL)
        put_condition(&conditions, "Conflicted", true, listener->conflict);
    json_array_append_new(list, status);
    return programmed;
}

static void put_gateway(const struct gateway_status_input *input, json_t *status)
{
    static const struct model_gateway_problem invalid_listeners = {
        "ListenersNotValid", "some listeners are not valid", NULL};
    const struct gateway_report *report = input->report;
    const struct conditions conditions = conditions_of(input, input->old, status);
    struct model_gateway_problem programmed = with_reason(invalid_listeners, "Invalid");
    json_t *listeners = json_array();
    char text[MODEL_IPV4_TEXT_BYTES];
    size_t accepted_count = 0;
    for (size_t i = 0; i < report->spec.listeners_count; i++) {
        const struct model_gateway_problem problem = put_listener(input, i, listeners);
        programmed = programmed.reason != NULL ? problem : none;
        accepted_count += report->listeners[i].accepted.reason == NULL &&
                          report->listeners[i].conflict.reason == NULL;
    }
    if (report->accepted.reason != NULL ||
        (accepted_count > 0 && accepted_count == report->spec.listeners_count))
        put_outcome(&conditions, "Accepted", report->accepted);
    else
        put_condition(&conditions, "Accepted", accepted_count > 0, invalid_listeners);
    put_outcome(&conditions, "Programmed",
                first_of(report->accepted.reason == NULL ? report->address : none, programmed));
    json_object_set_new(status, "listeners", listeners);
    if (report->ip != 0)
        json_object_set_new(status, "addresses",
                            json_pack("[{s:s, s:s}]", "type", "IPAddress", "value",
                                      model_ipv4_format(report->ip, text)));
    else if (report->accepted.reason == NULL && report->address.reason == NULL &&
             accepted_count > 0)
        json_object_set(status, "addresses", input->addresses);
}

/* ---- Routes */

static json_t *parent_ref_json(const struct model_gateway_object *route,
                               const struct model_gateway_ref *ref)
{
    json_t *json =
        json_pack("{s:s, s:s, s:s}", "group", ref->group, "kind", ref->kind, "name", ref->name);
    if (ref->namespace_name != route->namespace_name) /* The manifest has named one. */
        json_object_set_new(json, "namespace", json_string(ref->namespace_name));
    if (ref->section[0] != '\0')
        json_object_set_new(json, "sectionName", json_string(ref->section));
    if (ref->port != 0)
        json_object_set_new(json, "port", json_integer(ref->port));
    return json;
}

static bool is_own_parent(const json_t *parent)
{
    return string_equal(field_text(parent, "controllerName"), MODEL_GATEWAY_CONTROLLER);
}

static const json_t *find_own_parent(const json_t *parents, const json_t *ref)
{
    JSON_ARRAY_FOREACH (parent, parents)
        if (is_own_parent(parent) && json_equal(json_object_get(parent, "parentRef"), ref))
            return parent;
    return NULL;
}

/* Describes the rules with unsupported values. Returns true if there are no others. */
static bool describe_unsupported(const struct model_gateway_object *route, struct buf *text)
{
    size_t count = 0;
    for (size_t i = 0; i < route->rules_count; i++)
        if (route->rules[i].unsupported != NULL)
            buf_printf(text, "%sDropped Rule %zu, because %s is not supported",
                       count++ > 0 ? "; " : "", i, route->rules[i].unsupported);
    return count > 0 && count == route->rules_count;
}

static json_t *parent_status(const struct gateway_status_input *input, size_t index)
{
    const struct gateway_report *report = input->report;
    const struct gateway_parent_report *parent = &report->parents[index];
    json_t *ref = parent_ref_json(&report->spec, &report->spec.parents[index]);
    json_t *status =
        json_pack("{s:o, s:s}", "parentRef", ref, "controllerName", MODEL_GATEWAY_CONTROLLER);
    const struct conditions conditions =
        conditions_of(input, find_own_parent(json_object_get(input->old, "parents"), ref), status);
    buf_auto_t text = BUF_INIT;
    const bool is_unsupported = describe_unsupported(&report->spec, &text);
    if (parent->lost_host != NULL)
        buf_printf(&text, "%sDropped Rules for the host \"%s\", which belongs to another namespace",
                   text.size_bytes > 0 ? "; " : "", parent->lost_host);
    const struct model_gateway_problem dropped = {"UnsupportedValue", buf_text(&text), NULL};
    const struct model_gateway_problem accepted =
        first_of(parent->accepted, is_unsupported ? dropped : none);
    put_outcome(&conditions, "Accepted", accepted);
    put_outcome(&conditions, "ResolvedRefs", report->references);
    if (accepted.reason == NULL && text.size_bytes > 0)
        put_condition(&conditions, "PartiallyInvalid", true, dropped);
    return status;
}

/* Entries keep their places, so that two controllers do not reorder them in turn. */
static void put_route(const struct gateway_status_input *input, json_t *status)
{
    json_auto_t *own = json_array();
    json_t *parents = json_array();
    size_t next = 0;
    for (size_t i = 0; i < input->report->spec.parents_count; i++)
        if (input->report->parents[i].is_own)
            json_array_append_new(own, parent_status(input, i));
    JSON_ARRAY_FOREACH (parent, json_object_get(input->old, "parents"))
        if (!is_own_parent(parent) || next < json_array_size(own))
            json_array_append(parents,
                              is_own_parent(parent) ? json_array_get(own, next++) : parent);
    while (next < json_array_size(own) && json_array_size(parents) < STATUS_PARENTS_MAX)
        json_array_append(parents, json_array_get(own, next++));
    json_object_set_new(status, "parents", parents);
}

json_t *gateway_status_next(const struct gateway_status_input *input)
{
    const struct gateway_report *report = input->report;
    const bool is_route = model_gateway_kinds[report->spec.kind].is_route;
    if (!report->is_own && !(is_route && field_find(json_object_get(input->old, "parents"),
                                                    "controllerName", MODEL_GATEWAY_CONTROLLER)))
        return NULL;
    json_auto_t *status = json_object();
    if (is_route)
        put_route(input, status);
    else if (report->spec.kind == MODEL_GATEWAY)
        put_gateway(input, status);
    else
        put_class(input, status);
    return json_equal(status, input->old) ? NULL : json_incref(status);
}
