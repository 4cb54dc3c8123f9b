/* Marks the objects in the table cache whose entries a change has made stale. */
#include <string.h>

#include "api/api_service.h"
#include "api/ingress.h"
#include "base/text.h"
#include "model/validation/name.h"
#include "runtime/runtime.h"
#include "service/gateway.h"
#include "service/ingress.h"
#include "src/agent/ingress_proxy/proxy_internal.h"

#define SERVICES_MAX 100 /* Number of Services to process between checks of the time budget. */

void marks_on_demand_name(const char *namespace_name, struct buf *name)
{
    buf_printf(name, ON_DEMAND_PREFIX "%.*s/", (int)strcspn(namespace_name, "/"), namespace_name);
}

bool marks_add_service(void *context, const struct service *service)
{
    struct ingress_proxy *ingress_proxy = context;
    char name[sizeof(SERVICE_PREFIX) + MODEL_NAMESPACE_CHARS_MAX + MODEL_NAME_CHARS_MAX + 2];
    TEXT_FORMAT(name, SERVICE_PREFIX "%s/%s", service->namespace_name, service->name);
    table_cache_mark(ingress_proxy->mirror, name);
    return true;
}

void marks_add_on_demand(struct ingress_proxy *ingress_proxy, const char *namespace_name)
{
    buf_auto_t name = BUF_INIT;
    marks_on_demand_name(namespace_name, &name);
    table_cache_mark(ingress_proxy->mirror, buf_text(&name));
}

/* The Services of a route can be in other namespaces. */
static void mark_backends(struct ingress_proxy *ingress_proxy, const struct gateway_report *route)
{
    for (size_t i = 0; route != NULL && route->is_own && i < route->spec.rules_count; i++)
        for (size_t j = 0; j < route->spec.rules[i].backends_count; j++) {
            const char *namespace_name = route->spec.rules[i].backends[j].ref.namespace_name;
            if (model_is_namespace_name(namespace_name))
                marks_add_on_demand(ingress_proxy, namespace_name);
        }
}

void marks_add_ingress(struct ingress_proxy *ingress_proxy, const char *text)
{
    char name[MODEL_INGRESS_NAME_BYTES];
    buf_auto_t object = BUF_INIT;
    struct model_key key;
    if (!model_ingress_name(text, name) || !model_key_parse(text, &key))
        return;
    buf_printf(&object, INGRESS_PREFIX "%s/%s", key.namespace_name, name);
    table_cache_mark(ingress_proxy->mirror, buf_text(&object));
    marks_add_on_demand(ingress_proxy, key.namespace_name);
    /* Start the proxy even if this node has no pods, because clients may connect to any node. */
    runtime_start_ingress_proxy(ingress_proxy->agent->runtime);
}

/* Called when an Ingress gains or loses a host name, or starts or stops exceeding its namespace's
 * budget, and when anything changes that a Gateway or route depends on. */
static void on_problems_changed(void *context, const char *text)
{
    struct ingress_proxy *ingress_proxy = context;
    struct agent *agent = ingress_proxy->agent;
    marks_add_ingress(ingress_proxy, text);
    mark_backends(ingress_proxy, services_gateway_report(core_services(agent->core), text));
    ingress_record_problems(agent->api, text);
}

/* Marks the objects of a kind in a namespace, or in all if `namespace_name` is NULL. */
static void mark_ingresses(struct ingress_proxy *ingress_proxy, const struct model_kind_info *kind,
                           const char *namespace_name)
{
    CORE_OBJECTS_FOREACH (object, ingress_proxy->agent->core,
                          MODEL_KEY_PREFIX(kind, namespace_name))
        marks_add_ingress(ingress_proxy, object->key);
}

void marks_add_namespace(struct ingress_proxy *ingress_proxy, const char *namespace_name)
{
    if (!ingress_proxy->ingresses_stale &&
        !string_equal(ingress_proxy->marked_namespace, namespace_name))
        mark_ingresses(ingress_proxy, &model_kind_ingress, namespace_name);
    TEXT_COPY(ingress_proxy->marked_namespace, namespace_name);
}

bool marks_add_changes(struct ingress_proxy *ingress_proxy)
{
    if (ingress_proxy->ingresses_stale) {
        mark_ingresses(ingress_proxy, &model_kind_ingress, NULL);
        mark_ingresses(ingress_proxy, &model_gateway_kinds[MODEL_GATEWAY].info, NULL);
    }
    ingress_proxy->ingresses_stale = false;
    ingress_proxy->marked_namespace[0] = '\0';
    if (!core_refresh_services(ingress_proxy->agent->core, SERVICES_MAX))
        return false;
    const struct services *services = core_services(ingress_proxy->agent->core);
    ingress_proxy->seen_ingress_revision = services_each_changed_ingress(
        services, ingress_proxy->seen_ingress_revision, on_problems_changed, ingress_proxy);
    if (ingress_proxy->services_stale ||
        !services_each_changed(services, ingress_proxy->seen_revision, marks_add_service,
                               ingress_proxy)) {
        table_cache_mark(ingress_proxy->mirror, PEERS_OBJECT);
        services_each(services, NULL, marks_add_service, ingress_proxy);
        table_cache_mark(ingress_proxy->mirror,
                         SERVICE_PREFIX MODEL_API_SERVICE_NAMESPACE "/" MODEL_API_SERVICE_NAME);
    }
    ingress_proxy->services_stale = false;
    ingress_proxy->seen_revision = services_revision(services);
    return true;
}
