/* Builds the entries of one object of the table cache. */
#include <stdlib.h>
#include <string.h>

#include "api/api_service.h"
#include "api/ingress.h"
#include "base/assert.h"
#include "base/integer.h"
#include "base/text.h"
#include "model/decode/gateway.h"
#include "model/kube/shoal.h"
#include "network/podnet.h"
#include "shoal/quarantine.h"
#include "src/agent/ingress_proxy/builtin_dns_names.h"
#include "src/agent/ingress_proxy/compose_network_dns.h"
#include "src/agent/ingress_proxy/concurrency_limits.h"
#include "src/agent/ingress_proxy/ingress_routes.h"
#include "src/agent/ingress_proxy/proxy_internal.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"
#include "src/agent/keys/keys.h"

uint32_t object_entries_dns_ip(const struct agent *agent)
{
    struct address gateway;
    podnet_gateway(agent->podnet, &gateway);
    return load_be32(gateway.ip + 12);
}

static void put_api(struct ingress_proxy *ingress_proxy, struct buf *frames)
{
    struct arena arena;
    arena_init(&arena, 0);
    table_entries_of_service(api_service_build(ingress_proxy->agent->core, &arena), false, frames);
    arena_fini(&arena);
}

static void put_service_entries(const struct agent *agent, const struct service *service,
                                struct buf *frames)
{
    struct model_key key;
    const struct store_object *object =
        model_key_set(&key, MODEL_KIND_SERVICE, service->namespace_name, service->name)
            ? core_get(agent->core, MODEL_KEY_TEXT(&key))
            : NULL;
    /* Before the records, so that those are never visible to other networks. */
    table_entries_of_networks(service, KUBE_METADATA(object), frames);
    if (agent->serves_http) /* First, so that the proxy never has the pods without their limit. */
        table_entries_of_limit(agent->core, service, frames);
    table_entries_of_service(service, agent->serves_http, frames);
    if (agent->serves_http &&
        ingress_is_auth_server(agent->core, service->namespace_name, service->name))
        table_entries_of_auth_server(service, frames);
}

static void put_peers(const struct agent *agent, struct buf *frames)
{
    if (agent->serves_http && keys_are_known(agent))
        table_entries_of_peers(agent->core, keys_current(agent), frames);
}

void object_entries_put(struct ingress_proxy *ingress_proxy, const char *object, struct buf *frames)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    const char *name = object + strlen(SERVICE_PREFIX), *slash = strchr(name, '/');
    if (string_has_prefix(object, CLIENT_PREFIX)) {
        table_entries_of_client(ingress_proxy->agent, (uint32_t)strtoul(name, NULL, 16), frames);
        return;
    }
    if (string_equal(object, PEERS_OBJECT)) {
        put_peers(ingress_proxy->agent, frames);
        return;
    }
    ASSERT(slash != NULL);
    TEXT_FORMAT(namespace_name, "%.*s", (int)(slash - name), name);
    if (string_has_prefix(object, ON_DEMAND_PREFIX)) {
        table_entries_on_demand(ingress_proxy->agent->core, namespace_name, frames);
        return;
    }
    if (string_has_prefix(object, INGRESS_PREFIX)) {
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        if (!model_ingress_key(namespace_name, slash + 1, key))
            return;
        core_enter(ingress_proxy->agent->core, key);
        table_entries_of_ingress(ingress_proxy->agent, key, frames);
        core_leave(ingress_proxy->agent->core);
        return;
    }
    const struct service *service =
        services_find(core_services(ingress_proxy->agent->core), namespace_name, slash + 1);
    if (service != NULL)
        put_service_entries(ingress_proxy->agent, service, frames);
    else if (string_equal(name, MODEL_API_SERVICE_NAMESPACE "/" MODEL_API_SERVICE_NAME))
        put_api(ingress_proxy, frames);
    else if (string_equal(object, DNS_SERVICE_OBJECT))
        table_entries_of_dns_service(object_entries_dns_ip(ingress_proxy->agent), frames);
    if (string_equal(object, DNS_SERVICE_OBJECT)) /* It is rebuilt whenever the subnet changes. */
        table_entries_of_pod_range(ingress_proxy->agent, frames);
}
