/* Finds the namespaces behind a server that the cluster calls. DNS is never asked. */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "service/floating.h"
#include "service/ingress.h"
#include "src/api/api_internal.h"
#include "src/api/auth/references.h"
#include "src/api/auth/trust.h"

/* For a chain of ExternalNames, which may be a cycle. */
#define SERVER_ALIASES_MAX 8
#define SERVER_HOST_BYTES  256

static void copy_server_host(const char *text, char host[static SERVER_HOST_BYTES])
{
    size_t length = 0;
    for (; length + 1 < SERVER_HOST_BYTES && text[length] != '\0' && text[length] != ':'; length++)
        host[length] = (char)tolower((unsigned char)text[length]);
    host[length - (length > 0 && host[length - 1] == '.')] = '\0';
}

static bool server_is_node(const struct core *core, const char *host, uint32_t ip)
{
    char address[ADDRESS_TEXT_BYTES_MAX];
    CORE_MEMBERS_FOREACH (member, core) {
        address_format_ip(member->record->address.ip, address);
        if (string_equal(address, host) || bytes_equal_string(member->record->name, host))
            return true;
    }
    return ip >> 24 == IN_LOOPBACKNET || string_equal(host, "localhost");
}

static const char *wildcard_for(const char *host, char text[static SERVER_HOST_BYTES + 1])
{
    const char *domain = host + strcspn(host, ".");
    text[0] = '*';
    memcpy(text + 1, domain, strlen(domain) + 1);
    return text;
}

/* Like a certificate, a wildcard counts for one label. */
static const char *find_host_owner(const struct services *services, const char *host)
{
    char wildcard[SERVER_HOST_BYTES + 1];
    const char *owner = services_host_owner(services, host);
    return owner != NULL ? owner : services_host_owner(services, wildcard_for(host, wildcard));
}

/* Returns the Service that the host and port lead to, or NULL. */
static const struct service *add_host_owners(struct api *api, const char *host, uint16_t port,
                                             json_t *value, json_t *names)
{
    /* Authorization gets here, and should not wait for endpoints to be updated. */
    const struct services *current = core_service_objects(api->host.core);
    const struct services *services = current != NULL ? current : core_services(api->host.core);
    char name[64], home[MODEL_NAMESPACE_CHARS_MAX + 1], zone[5];
    struct in_addr address;
    const uint32_t ip = inet_pton(AF_INET, host, &address) == 1 ? ntohl(address.s_addr) : 0;
    if (sscanf(host, "%63[^.].%63[^.].%4[^.]", name, home, zone) == 3 &&
        string_equal(zone, "svc")) {
        json_object_set(names, home, value);
        return services_find(services, home, name);
    }
    const char *owner = find_host_owner(services, host);
    if (owner != NULL)
        json_object_set(names, owner, value);
    const struct floating_address *floating = services_floating_at(services, ip);
    if (floating != NULL)
        return floating_service_at(floating, MODEL_PROTOCOL_TCP, port);
    if (!server_is_node(api->host.core, host, ip))
        return ip != 0 ? services_at(services, ip) : NULL;
    CORE_OBJECTS_FOREACH (stored, api->host.core, "namespaces/")
        if (trust_has_host_port(api, strrchr(stored->key, '/') + 1, port))
            json_object_set(names, strrchr(stored->key, '/') + 1, value);
    return services_at_port(services, MODEL_PROTOCOL_TCP, port);
}

static void add_server_owners(struct api *api, const char *server, json_t *value, json_t *names)
{
    char host[SERVER_HOST_BYTES];
    const uint16_t port = (uint16_t)strtoul(strrchr(server, ':') + 1, NULL, 10);
    for (size_t i = 0; i < SERVER_ALIASES_MAX; i++) {
        copy_server_host(server, host);
        const struct service *service = add_host_owners(api, host, port, value, names);
        if (service != NULL)
            json_object_set(names, service->namespace_name, value);
        if (service == NULL || service->spec->type != KUBE_SERVICE_TYPE_EXTERNAL_NAME)
            return;
        server = service->spec->external_name;
    }
}

json_t *servers_resolve(struct api *api, json_t *targets)
{
    json_t *names = json_object();
    JSON_OBJECT_FOREACH (target, value, targets) {
        if (strchr(target, ':') != NULL)
            add_server_owners(api, target, value, names);
        else
            json_object_set(names, target, value);
    }
    return names;
}

bool servers_are_claimed(json_t *targets, struct bytes body)
{
    char host[SERVER_HOST_BYTES], wildcard[SERVER_HOST_BYTES + 1];
    if (json_object_size(targets) == 0)
        return false;
    json_auto_t *spec = slice_parse(slice_member(body, "spec")), *hosts = json_object();
    JSON_ARRAY_FOREACH (rule, json_object_get(spec, "rules"))
        json_object_set(hosts, field_text(rule, "host"), json_true());
    JSON_ARRAY_FOREACH (listener, json_object_get(spec, "listeners"))
        json_object_set(hosts, field_text(listener, "hostname"), json_true());
    JSON_ARRAY_FOREACH (name, json_object_get(spec, "hostnames"))
        json_object_set(hosts, json_text(name), json_true());
    JSON_OBJECT_FOREACH (target, unused, targets) {
        copy_server_host(target, host);
        if (strchr(target, ':') != NULL &&
            (json_object_get(hosts, host) != NULL ||
             json_object_get(hosts, wildcard_for(host, wildcard)) != NULL))
            return true;
    }
    return false;
}
