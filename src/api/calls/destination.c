#include "src/api/calls/destination.h"

#include <string.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/percent.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "service/service.h"

#define SCHEME       "https://"
#define PORT_DEFAULT 443

/* Escapes the bytes that could end the target of a request line. */
static void append_escaped(struct buf *out, const char *text, size_t length)
{
    percent_escape_except(out, (struct bytes){(const uint8_t *)text, length},
                          "!\"$%&'()*+,/:;<=>@[\\]^`{|}");
}

static int read_url(struct call_destination *destination, const char *url, struct error *error)
{
    if (!string_has_prefix(url, SCHEME))
        return error_set(error, ERROR_INVALID, "the URL must start with " SCHEME);
    const char *authority = url + strlen(SCHEME), *path = authority + strcspn(authority, "/");
    append_escaped(&destination->authority, authority, (size_t)(path - authority));
    append_escaped(&destination->path, path, strlen(path));
    return 0;
}

static int choose_endpoint(struct call_destination *destination, struct api *api,
                           const struct service *service, unsigned port, struct error *error)
{
    const struct model_service *spec = service->spec;
    const struct service_endpoint *chosen = NULL;
    uint64_t random = 0, count = 0;
    size_t index = 0;
    while (index < spec->ports_count &&
           (spec->ports[index].port != port || spec->ports[index].protocol != MODEL_PROTOCOL_TCP))
        index++;
    if (index == spec->ports_count)
        return error_set(error, ERROR_NOT_FOUND, "no service port %u found for service \"%s\"",
                         port, service->name);
    api->host.random(api->host.context, &random, sizeof(random));
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (service_endpoint_is_used(endpoint) && endpoint->ports[index] != 0 &&
            hash64_pair(random, i) % ++count == 0)
            chosen = endpoint;
    }
    if (chosen == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "no endpoints available for service \"%s\"",
                         service->name);
    buf_printf(&destination->endpoint, "%u.%u.%u.%u:%u", chosen->ip >> 24, chosen->ip >> 16 & 0xff,
               chosen->ip >> 8 & 0xff, chosen->ip & 0xff, chosen->ports[index]);
    return 0;
}

static int read_service(struct call_destination *destination, struct api *api,
                        const json_t *reference, struct error *error)
{
    const char *namespace_name = field_text(reference, "namespace");
    const char *name = field_text(reference, "name"), *path = field_text(reference, "path");
    unsigned port = (uint16_t)field_number(reference, "port", PORT_DEFAULT);
    const struct service *service =
        services_find(core_services(api->host.core), namespace_name, name);
    buf_printf(&destination->authority, "%s.%s.svc:%u", name, namespace_name, port);
    append_escaped(&destination->path, path, strlen(path));
    if (service == NULL)
        return error_set(error, ERROR_NOT_FOUND, "service \"%s\" not found", name);
    if (service->spec->type != KUBE_SERVICE_TYPE_EXTERNAL_NAME)
        return choose_endpoint(destination, api, service, port, error);
    buf_printf(&destination->endpoint, "%s:%u", service->spec->external_name, port);
    return 0;
}

int call_destination_init(struct call_destination *destination, struct api *api,
                          const struct call_server *server, struct error *error)
{
    const json_t *service = json_object_get(server->config, "service");
    const char *bundle = field_text(server->config, "caBundle");
    *destination = (struct call_destination){
        .skips_verification = field_true(server->config, "insecureSkipTLSVerify"),
        .as_front_proxy = server->as_front_proxy};
    base64_decode(bundle, &destination->ca_pem);
    if ((json_is_object(service)
             ? read_service(destination, api, service, error)
             : read_url(destination, field_text(server->config, "url"), error)) < 0)
        return -1;
    /* An unreadable bundle must not select the host's roots. */
    if (bundle[0] != '\0' && buf_text(&destination->ca_pem)[0] == '\0')
        return error_set(error, ERROR_INVALID, "the CA bundle has no valid certificate");
    return 0;
}

void call_destination_fini(struct call_destination *destination)
{
    buf_fini(&destination->authority);
    buf_fini(&destination->path);
    buf_fini(&destination->endpoint);
    buf_fini(&destination->ca_pem);
}

struct api_https_target call_destination_target(const struct call_destination *destination)
{
    return (struct api_https_target){.authority = buf_text(&destination->authority),
                                     .endpoint = buf_text(&destination->endpoint),
                                     .ca_pem = buf_text(&destination->ca_pem),
                                     .skips_verification = destination->skips_verification,
                                     .as_front_proxy = destination->as_front_proxy};
}
