/* Computes the status of an Ingress: the nodes that serve it, and the problems that affect it. */
#include "api/ingress.h"

#include <stdio.h>
#include <string.h>

#include "api/host/ingress.h"
#include "api/vault.h"
#include "base/address.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/object/status_register.h"
#include "service/gateway.h"
#include "service/ingress.h"
#include "src/api/floating/floating.h"
#include "src/api/hooks.h"
#include "src/api/kinds/autoscaler_status.h"
#include "src/api/kinds/ingress_access.h"
#include "src/api/kinds/ingress_faults.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

/* Limits for one TLS Secret. A typical chain has three certificates of 2 KiB, and each takes 1 ms
 * to parse. */
#define PEM_BYTES_MAX    ((size_t)32 << 10)
#define CHAIN_LENGTH_MAX 10
/* Maximum total size of an Ingress's Secrets, which are all read in one event loop iteration. */
#define SECRETS_BYTES_MAX ((size_t)4 << 20)
/* Maximum Secrets whose keys are verified for a status. */
#define VERIFIED_MAX 16

bool ingress_is_served(const struct core *core, const char *class_name)
{
    const struct store_object *class = lookup_get(core, &model_kind_ingressclass, "", class_name);
    return class == NULL || model_ingress_class_served(class->body);
}

bool ingress_is_auth_server(const struct core *core, const char *namespace_name, const char *name)
{
    const struct store_object *service =
        lookup_get(core, &model_kind_service, namespace_name, name);
    return string_equal(
        model_pairs_text(&KUBE_METADATA(service)->annotations, MODEL_ANNOTATION_AUTH_SERVER),
        "true");
}

/* Returns true if the addresses in the status are Shoal's to report. Shoal also serves classes that
 * no IngressClass defines, but another controller may be responsible for those. */
static bool is_own_class(const struct core *core, const char *name)
{
    const struct store_object *class = lookup_get(core, &model_kind_ingressclass, "", name);
    if (class != NULL)
        return model_ingress_class_served(class->body);
    return name[0] == '\0' || STRING_IS_ONE_OF(name, "shoal", "nginx");
}

size_t ingress_apply_canary_step(const struct core *core, const uint8_t uid[static 16],
                                 struct model_ingress *ingress)
{
    struct model_ingress_canary *canary = &ingress->canary;
    const struct model_key key = model_canary_progress_key(ingress->namespace_name, uid);
    const struct store_object *progress = NULL;
    if (canary->steps.count == 0 || canary->stopped[0] != '\0' ||
        (progress = core_get(core, MODEL_KEY_TEXT(&key))) == NULL)
        return 0;
    size_t index =
        model_canary_step_at(&canary->steps, model_canary_progress_weight(progress->body));
    canary->weight = canary->steps.items[index].weight;
    return index + 1;
}

/* ---- Problems */

static void add_table_problem(void *faults, const char *reason, const char *message)
{
    ingress_fault_add(faults,
                      string_equal(reason, "OverBudget")    ? INGRESS_FAULT_OVER_BUDGET
                      : string_equal(reason, "HostTaken")   ? INGRESS_FAULT_HOST_TAKEN
                      : string_equal(reason, "NotEnforced") ? INGRESS_FAULT_NOT_ENFORCED
                                                            : INGRESS_FAULT_SETTING,
                      "", "%s", message);
}

static void check_ports(const struct services *services, struct ingress_faults *faults)
{
    buf_auto_t text = BUF_INIT;
    services_ingress_ports_taken(services, &text);
    if (text.size_bytes > 0)
        ingress_fault_add(faults, INGRESS_FAULT_PORT_TAKEN, "", "%s", buf_text(&text));
}

static void check_floating(struct api *api, struct ingress_faults *faults)
{
    buf_auto_t text = BUF_INIT;
    size_t count = 0;
    const struct floating_address *addresses =
        services_floating(core_services(api->host.core), &count);
    for (size_t i = 0; i < count; i++) {
        buf_clear(&text);
        if (addresses[i].ingress)
            (void)floating_why(api, &addresses[i], &text);
        if (text.size_bytes > 0)
            ingress_fault_add(faults, INGRESS_FAULT_FLOATING_ADDRESS, "", "%s", buf_text(&text));
    }
}

static bool is_port(const struct model_service_port *port, const char *text)
{
    char number[8];
    TEXT_FORMAT(number, "%u", port->port);
    return port->protocol == MODEL_PROTOCOL_TCP &&
           (string_equal(port->name, text) || string_equal(number, text));
}

static void check_backend(struct api *api, const struct services *services,
                          const char *namespace_name, const struct model_ingress_route *route,
                          size_t *spent_bytes, struct ingress_faults *faults)
{
    const struct service *service = services_find(services, namespace_name, route->service);
    size_t port = 0, ready_count = 0;
    if (service == NULL || service->spec == NULL) {
        ingress_fault_add(faults, INGRESS_FAULT_BACKEND, route->service,
                          "Service %s does not exist", route->service);
        return;
    }
    if (service->spec->type == KUBE_SERVICE_TYPE_EXTERNAL_NAME) {
        ingress_fault_add(
            faults, INGRESS_FAULT_BACKEND, route->service,
            "Service %s has type ExternalName, which an Ingress cannot route to: use a "
            "Service without a selector and an EndpointSlice",
            route->service);
        return;
    }
    while (port < service->spec->ports_count && !is_port(&service->spec->ports[port], route->port))
        port++;
    if (port == service->spec->ports_count) {
        ingress_fault_add(faults, INGRESS_FAULT_BACKEND, route->service,
                          "Service %s has no TCP port %s", route->service, route->port);
        return;
    }
    for (size_t i = 0; i < service->endpoints_count; i++)
        ready_count += service->endpoints[i].ready && service->endpoints[i].ports[port] != 0;
    if (ready_count == 0 && !autoscaled_service_is_idle(api, service, spent_bytes))
        ingress_fault_add(faults, INGRESS_FAULT_NO_PODS, route->service,
                          "Service %s has no ready pods", route->service);
}

static void clear_pem(struct ingress_certificate *certificate)
{
    if (certificate->key.data != NULL)
        explicit_bzero(certificate->key.data, certificate->key.size_bytes);
    buf_clear(&certificate->chain);
    buf_clear(&certificate->key);
}

void ingress_certificate_fini(struct ingress_certificate *certificate)
{
    clear_pem(certificate);
    buf_fini(&certificate->chain);
    buf_fini(&certificate->key);
}

static int check_pem(const struct ingress_certificate *certificate, struct error *error)
{
    const struct buf *chain = &certificate->chain, *key = &certificate->key;
    size_t length = 0;
    if (strlen(buf_text(chain)) != chain->size_bytes || strlen(buf_text(key)) != key->size_bytes)
        return error_set(error, ERROR_INVALID, "tls.crt and tls.key must be PEM-encoded");
    for (const char *at = buf_text(chain); (at = strstr(at, "-----BEGIN")) != NULL; at++)
        length++;
    if (chain->size_bytes + key->size_bytes > PEM_BYTES_MAX || length > CHAIN_LENGTH_MAX)
        return error_set(error, ERROR_LIMIT,
                         "tls.crt and tls.key are limited to %zu KiB and %d certificates",
                         PEM_BYTES_MAX >> 10, CHAIN_LENGTH_MAX);
    return 0;
}

int ingress_certificate_read(const struct api_host *host, const char *namespace_name,
                             const char *name, struct ingress_certificate *certificate,
                             struct error *error)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    const struct store_object *object = NULL;
    clear_pem(certificate);
    if (!model_key_set(&key, MODEL_KIND_SECRET, namespace_name, name) ||
        (object = core_get(host->core, model_key_format(&key, text))) == NULL)
        return error_set(error, ERROR_NOT_FOUND, "Secret %s does not exist", name);
    if (certificate->read_bytes + object->body.size_bytes > SECRETS_BYTES_MAX)
        return error_set(error, ERROR_LIMIT,
                         "the Secrets of one Ingress are limited to %zu MiB in total",
                         SECRETS_BYTES_MAX >> 20);
    certificate->read_bytes += object->body.size_bytes;
    json_auto_t *secret = model_stored_parse(object->body.data, object->body.size_bytes);
    int result = vault_open(host, text, secret, error);
    if (result == 0) {
        const json_t *data = json_object_get(secret, "data");
        base64_decode(json_text(json_object_get(data, "tls.crt")), &certificate->chain);
        base64_decode(json_text(json_object_get(data, "tls.key")), &certificate->key);
        result = check_pem(certificate, error);
    }
    if (result < 0)
        clear_pem(certificate);
    return result;
}

static void check_secrets(struct api *api, const struct model_ingress *ingress,
                          struct ingress_faults *faults)
{
    struct ingress_certificate certificate = {0};
    for (size_t i = 0; i < ingress->certificates_count; i++) {
        const char *name = ingress->certificates[i].secret;
        struct error error = ERROR_INIT;
        if (name[0] == '\0')
            continue;
        if (ingress_certificate_read(&api->host, ingress->namespace_name, name, &certificate,
                                     &error) == 0 &&
            i < VERIFIED_MAX)
            (void)api->host.ingress->check_certificate(api->host.context,
                                                       buf_text(&certificate.chain),
                                                       buf_text(&certificate.key), &error);
        if (error.code == ERROR_NOT_FOUND)
            ingress_fault_add(faults, INGRESS_FAULT_CERTIFICATE_INVALID, name,
                              "%s: its hosts have no certificate", error.message);
        else if (error.code != 0)
            ingress_fault_add(faults, INGRESS_FAULT_CERTIFICATE_INVALID, name,
                              "cannot serve the certificate in Secret %s: %s", name, error.message);
    }
    ingress_certificate_fini(&certificate);
}

static void check_certificates(struct api *api, const struct model_ingress *ingress,
                               struct ingress_faults *faults)
{
    char name[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(name, "%s/%s", ingress->namespace_name, ingress->name);
    HOOKS_CALL(features_api, check_ingress, api, name, faults);
}

/* Reports TLS hosts that another namespace owns, because no certificate is served for them. */
static void check_tls_hosts(const struct services *services, const struct model_ingress *ingress,
                            struct ingress_faults *faults)
{
    for (size_t i = 0; i < ingress->certificates_count; i++)
        for (size_t j = 0; j < ingress->certificates[i].hosts_count; j++) {
            const char *host = ingress->certificates[i].hosts[j];
            const char *owner = host[0] != '*' ? services_host_owner(services, host) : NULL;
            if (owner != NULL && !string_equal(owner, ingress->namespace_name))
                ingress_fault_add(
                    faults, INGRESS_FAULT_HOST_TAKEN, "",
                    "the certificate is not served for %s, which belongs to namespace %s", host,
                    owner);
        }
}

/* ---- Access control */

static void check_auth_server(struct api *api, const struct model_ingress *ingress,
                              struct ingress_faults *faults)
{
    const struct model_forward_auth *auth = &ingress->access.forward;
    const struct services *services = core_services(api->host.core);
    char host[MODEL_NAME_CHARS_MAX + 1];
    size_t spent_bytes = 0;
    if (auth->service[0] == '\0') {
        TEXT_FORMAT(host, "%.*s", (int)strcspn(auth->host, ":"), auth->host);
        const char *owner = services_host_owner(services, host);
        if (host[0] != '\0' && (owner == NULL || !string_equal(owner, ingress->namespace_name)))
            ingress_fault_add(
                faults, INGRESS_FAULT_SETTING, "",
                "no Ingress of this namespace serves %s, the host of auth-url; name the "
                "server as http://SERVICE.NAMESPACE.svc:PORT/PATH",
                host);
    } else if (string_equal(auth->namespace_name, ingress->namespace_name)) {
        check_backend(api, services, auth->namespace_name,
                      &(struct model_ingress_route){.service = auth->service, .port = auth->port},
                      &spent_bytes, faults);
    } else if (!ingress_is_auth_server(api->host.core, auth->namespace_name, auth->service)) {
        ingress_fault_add(
            faults, INGRESS_FAULT_SETTING, "",
            "all requests are rejected until Service %s/%s, which auth-url names, has the "
            "annotation " MODEL_ANNOTATION_AUTH_SERVER ": \"true\"",
            auth->namespace_name, auth->service);
    }
}

static void check_access(struct api *api, const struct model_ingress *ingress,
                         struct ingress_faults *faults)
{
    const struct model_ingress_access *access = &ingress->access;
    if (access->problem[0] != '\0')
        ingress_fault_add(faults, INGRESS_FAULT_SETTING, "", "%s; %s", access->problem,
                          access->is_closed ? "all requests are rejected" : "it is ignored");
    if (access->secret[0] != '\0')
        ingress_check_users(api, ingress, faults);
    check_auth_server(api, ingress, faults);
}

/* ---- Requests received by this node */

struct count {
    char ingress[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t by_code[6], duration_ms;
};

static void add_requests(void *user, const struct api_requests *requests)
{
    struct count *count = user;
    if (!string_equal(requests->ingress, count->ingress))
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(count->by_code); i++)
        count->by_code[i] += requests->by_code[i];
    count->duration_ms += requests->duration_ms;
}

static json_t *count_requests(struct api *api, const char *key)
{
    struct count count = {.duration_ms = 0};
    uint64_t total = 0;
    struct model_key parsed;
    if (model_key_parse(key, &parsed))
        TEXT_FORMAT(count.ingress, "%s/%s", parsed.namespace_name, parsed.name);
    api->host.ingress->each_route(api->host.context, add_requests, &count);
    for (size_t i = 0; i < ARRAY_LENGTH(count.by_code); i++)
        total += count.by_code[i];
    return json_pack("{s:I, s:I, s:I}", "total", (json_int_t)total, "serverErrors",
                     (json_int_t)count.by_code[5], "meanMilliseconds",
                     (json_int_t)(total > 0 ? count.duration_ms / total : 0));
}

/* ---- Status */

/* Returns the canary's status, or NULL if the Ingress is not a canary. */
static json_t *canary_status(const struct core *core, const struct store_object *object,
                             struct model_ingress *ingress, struct ingress_faults *faults)
{
    const struct model_ingress_canary *canary = &ingress->canary;
    if (canary->weight_total == 0)
        return NULL;
    size_t step = ingress_apply_canary_step(core, object->uid, ingress);
    if (canary->stopped[0] != '\0')
        ingress_fault_add(
            faults, INGRESS_FAULT_CANARY_STOPPED, "",
            "this canary is stopped: %s. Remove its annotation " MODEL_ANNOTATION_CANARY_STOPPED
            " to resume it",
            canary->stopped);
    else if (canary->steps.count > 0 && step == 0)
        ingress_fault_add(faults, INGRESS_FAULT_CANARY_WAITING, "",
                          "the first step starts when the canary's Services select pods and "
                          "all of them are Ready");
    return json_pack("{s:I, s:I}", "weight", (json_int_t)canary->weight, "step", (json_int_t)step);
}

json_t *ingress_status(struct api *api, const struct store_object *object)
{
    struct model_ingress ingress;
    struct error error = ERROR_INIT;
    json_t *nodes = NULL;
    if (model_ingress_decode(object->body, &ingress, &error) < 0)
        return json_object();
    if (is_own_class(api->host.core, ingress.class_name)) {
        nodes = json_array();
        floating_list_ingress(api, nodes);
        if (json_array_size(nodes) == 0)
            CORE_MEMBERS_FOREACH (member, api->host.core) {
                char text[ADDRESS_TEXT_BYTES_MAX];
                if (member->status != CORE_MEMBER_ALIVE && member->status != CORE_MEMBER_SUSPECT)
                    continue;
                address_format_ip(member->record->address.ip, text);
                json_array_append_new(nodes, json_pack("{s:s}", "ip", text));
            }
    }
    model_ingress_fini(&ingress);
    return json_pack("{s:{s:o*}}", "loadBalancer", "ingress", nodes);
}

void ingress_faults_find(struct api *api, const struct store_object *object,
                         struct ingress_faults *ret_faults)
{
    struct core *core = api->host.core;
    struct ingress_faults *faults = ret_faults;
    struct model_ingress ingress;
    struct error error = ERROR_INIT;
    *faults = (struct ingress_faults){.count = 0};
    if (model_ingress_decode(object->body, &ingress, &error) < 0) {
        ingress_fault_add(faults, INGRESS_FAULT_SETTING, "", "%s", error.message);
    } else if (!ingress_is_served(core, ingress.class_name)) {
        ingress_fault_add(faults, INGRESS_FAULT_SETTING, "",
                          "IngressClass %s belongs to another controller", ingress.class_name);
    } else {
        const struct services *services = core_services(core);
        size_t spent_bytes = 0;
        faults->is_served = true;
        check_ports(services, faults);
        check_floating(api, faults);
        faults->canary = canary_status(core, object, &ingress, faults);
        services_each_ingress_problem(services, object->key, add_table_problem, faults);
        if (services_ingress_is_admitted(services, object->key)) {
            check_access(api, &ingress, faults);
            ingress_check_endpoints(api, object->key, &ingress, faults);
            check_tls_hosts(services, &ingress, faults);
            for (size_t i = 0; i < ingress.routes_count; i++)
                check_backend(api, services, ingress.namespace_name, &ingress.routes[i],
                              &spent_bytes, faults);
            faults->is_routed = faults->count == 0;
            check_certificates(api, &ingress, faults);
            const size_t count = faults->count;
            check_secrets(api, &ingress, faults);
            faults->is_certified = faults->count == count;
        }
    }
    if (error.code == 0)
        model_ingress_fini(&ingress);
}

/* `holder` is the status of a Gateway, of a listener or of a route's parent. Shoal's conditions
 * have a message only if something is wrong. */
static void check_conditions(const json_t *holder, struct ingress_faults *faults)
{
    JSON_ARRAY_FOREACH (condition, json_object_get(holder, "conditions"))
        if (strchr(field_text(condition, "type"), '/') == NULL)
            ingress_fault_add(faults, INGRESS_FAULT_SETTING, "", "%s",
                              field_text(condition, "message"));
}

void gateway_faults_find(struct api *api, const struct store_object *object,
                         struct ingress_faults *ret_faults)
{
    const struct services *services = core_services(api->host.core);
    const struct gateway_report *report = services_gateway_report(services, object->key);
    struct ingress_faults *faults = ret_faults;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *stored = NULL;
    struct model_ingress ingress;
    struct arena arena;
    size_t spent_bytes = 0;
    *faults = (struct ingress_faults){.is_served = report != NULL && report->is_own};
    if (!faults->is_served || !model_status_key_of(object->key, object->uid, key) ||
        (stored = core_get(api->host.core, key)) == NULL)
        return;
    json_auto_t *status = slice_parse(slice_member(stored->body, "status"));
    check_conditions(status, faults);
    JSON_ARRAY_FOREACH (listener, json_object_get(status, "listeners"))
        check_conditions(listener, faults);
    JSON_ARRAY_FOREACH (parent, json_object_get(status, "parents"))
        if (string_equal(field_text(parent, "controllerName"), MODEL_GATEWAY_CONTROLLER))
            check_conditions(parent, faults);
    arena_init(&arena, 0);
    if (services_ingress_routes(services, object->key, object->body, &arena, &ingress)) {
        check_certificates(api, &ingress, faults);
        for (size_t i = 0; i < ingress.routes_count; i++) {
            const struct model_route_options *options = ingress.routes[i].options;
            if (options->status == 0 &&
                string_equal(options->service_namespace, ingress.namespace_name))
                check_backend(api, services, ingress.namespace_name, &ingress.routes[i],
                              &spent_bytes, faults);
        }
    }
    arena_fini(&arena);
}

void ingress_diagnose(struct api *api, const struct store_object *object, json_t *item)
{
    struct ingress_faults faults;
    json_t *messages = json_array();
    ingress_faults_find(api, object, &faults);
    for (size_t i = 0; i < faults.count; i++)
        json_array_append_new(messages, json_string(faults.items[i].message));
    json_object_set_new(json_object_get(item, "status"), "shoal",
                        json_pack("{s:b, s:b, s:b, s:o, s:O*, s:o}", "served",
                                  (int)faults.is_served, "routed", (int)faults.is_routed,
                                  "certified", (int)faults.is_certified, "problems", messages,
                                  "canary", faults.canary, "localRequests",
                                  count_requests(api, object->key)));
    if (faults.is_ordering)
        json_object_set_new(field_at(item, "status.shoal"), "ordering", json_true());
    ingress_faults_fini(&faults);
}

void ingress_describe_ports_taken(const struct services *services, const char *key,
                                  struct buf *text)
{
    /* All Ingresses share the same ports. */
    services_ingress_ports_taken(services, text);
}
