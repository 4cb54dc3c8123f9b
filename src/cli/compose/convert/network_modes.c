/* Converts `network_mode` (docs/adr/0328). A service with `service:NAME` keeps its own pod, which
 * joins the network namespace of the other service's pod, its provider. */
#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"
#include "src/cli/compose/convert/convert.h"

#define SERVICE_PREFIX "service:"

/* Returns the service at the end of the chain of `network_mode: service:`, which may be `name`. */
static const char *provider_of(const struct conversion *conversion, const char *name)
{
    for (size_t i = 0; i < json_object_size(conversion->services); i++) {
        const char *mode = field_text(json_object_get(conversion->services, name), "network_mode");
        if (!string_has_prefix(mode, SERVICE_PREFIX))
            break;
        name = mode + strlen(SERVICE_PREFIX);
    }
    return name;
}

bool network_modes_is_host(const struct conversion *conversion, const char *name)
{
    return text_is(json_object_get(conversion->services, provider_of(conversion, name)),
                   "network_mode", "host");
}

bool network_modes_have_host(const struct conversion *conversion)
{
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        if (text_is(service, "network_mode", "host"))
            return true;
    return false;
}

/* Returns the workload of a service that has been converted, or NULL. */
static json_t *workload_of(const struct conversion *conversion, const char *name)
{
    const json_t *index = json_object_get(conversion->order, name);
    const size_t at = (size_t)json_integer_value(index);
    return index != NULL && at < conversion->project->services_count
               ? conversion->project->services[at].workload
               : NULL;
}

static json_t *network_name(const struct conversion *conversion, const char *provider)
{
    return json_sprintf("%s/%s", conversion->project->label, provider);
}

/* A service of an inactive profile counts too, so that starting it does not replace the provider.
 */
static bool is_provider(const struct conversion *conversion, const char *name)
{
    json_t *const lists[] = {conversion->services, conversion->source->inactive_services};
    json_auto_t *mode = json_sprintf(SERVICE_PREFIX "%s", name);
    for (size_t i = 0; i < 2; i++)
        JSON_OBJECT_FOREACH (other, model, lists[i])
            if (text_is(model, "network_mode", json_text(mode)))
                return true;
    return false;
}

static void check_client(const struct service *service, const char *provider,
                         const struct model_path *path)
{
    static const char *const conflicts[] = {"dns_opt", "dns_search", "extra_hosts", "hostname",
                                            "links",   "ports",      NULL};
    const json_t *model = json_object_get(service->conversion->services, provider);
    const json_t *workload = workload_of(service->conversion, provider);
    for (const char *const *key = conflicts; *key != NULL; key++) {
        const json_t *value = json_object_get(service->model, *key);
        if (json_array_size(value) > 0 || json_string_length(value) > 0)
            source_error(service->source, path, "cannot be combined with `%s`; move that to %s",
                         *key, provider);
    }
    if (service->kind == SERVICE_DAEMON_SET)
        source_error(service->source, path, "a global service cannot share another's network");
    if (workload != NULL && (!text_is(workload, "kind", "Deployment") ||
                             field_number(workload, "spec.replicas", 1) > 1 ||
                             field_at(model, "x-shoal.autoscale") != NULL))
        source_error(service->source, path,
                     "%s must be a service that keeps running, with one replica", provider);
}

static void join(struct service *service, const char *provider)
{
    const struct conversion *conversion = service->conversion;
    put(service->pod_annotations, MODEL_ANNOTATION_JOIN_NETWORK,
        network_name(conversion, provider));
    push(list_at(map_at(map_at(service->pod, "affinity"), "podAffinity"),
                 "requiredDuringSchedulingIgnoredDuringExecution"),
         json_pack("{s:s, s:{s:o, s:[{s:s, s:s}]}}", "topologyKey", "kubernetes.io/hostname",
                   "labelSelector", "matchLabels", convert_selector(conversion, provider),
                   "matchExpressions", "key", MODEL_LABEL_COMPOSE_ONE_OFF, "operator",
                   "DoesNotExist"));
    /* The pods share /etc/hosts, which has only the provider's name. */
    json_object_set(service->pod, "hostname",
                    field_at(compose_pod_spec(workload_of(conversion, provider)), "hostname"));
    service->is_exclusive = true; /* A second pod would find the ports taken. */
}

/* Docker's services on the host's network reach each other on 127.0.0.1. */
static void note_other_hosts(const struct service *service, const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, other, service->conversion->services)
        if (other != service->model && service->kind != SERVICE_DAEMON_SET &&
            !text_is(other, "deploy.mode", "global") &&
            network_modes_is_host(service->conversion, name)) {
            source_note(service->source, path,
                        "services on the host's network may run on different nodes; if they "
                        "connect to each other, name a node in their placement constraints");
            return;
        }
}

void network_modes_convert(struct service *service, const struct model_path *service_path)
{
    const struct conversion *conversion = service->conversion;
    const struct model_path *path = MODEL_PATH_KEY(service_path, "network_mode");
    const char *name = service->result->name, *provider = provider_of(conversion, name);
    if (network_modes_is_host(conversion, name)) {
        put(service->pod, "hostNetwork", json_true());
        note_other_hosts(service, path);
    } else if (!string_equal(provider, name)) {
        check_client(service, provider, path);
        join(service, provider);
    } else if (is_provider(conversion, name)) {
        put(service->pod_annotations, MODEL_ANNOTATION_OFFER_NETWORK,
            network_name(conversion, name));
        service->is_exclusive = true; /* The other pods can join only one. */
    }
}

json_t *network_modes_provider_pod(const struct conversion *conversion, const char *name)
{
    const char *provider = provider_of(conversion, name);
    return string_equal(provider, name) || network_modes_is_host(conversion, name)
               ? NULL
               : compose_pod_spec(workload_of(conversion, provider));
}
