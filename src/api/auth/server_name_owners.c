/* Finds the namespaces behind the name of a server that the cluster calls. DNS is never asked. */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "service/ingress.h"
#include "src/api/api_internal.h"
#include "src/api/auth/namespace_references.h"

#define SERVER_HOST_BYTES 256

static void copy_server_host(const char *text, char host[static SERVER_HOST_BYTES])
{
    size_t length = 0;
    for (; length + 1 < SERVER_HOST_BYTES && text[length] != '\0' && text[length] != ':'; length++)
        host[length] = (char)tolower((unsigned char)text[length]);
    host[length - (length > 0 && host[length - 1] == '.')] = '\0';
}

static const char *wildcard_for(const char *host, char text[static SERVER_HOST_BYTES + 1])
{
    const char *domain = host + strcspn(host, ".");
    text[0] = '*';
    memcpy(text + 1, domain, strlen(domain) + 1);
    return text;
}

/* Returns the namespace that owns the host. As in a certificate, a wildcard matches one label. */
static const char *find_host_owner(const struct services *services, const char *host)
{
    char wildcard[SERVER_HOST_BYTES + 1];
    const char *owner = services_host_owner(services, host);
    return owner != NULL ? owner : services_host_owner(services, wildcard_for(host, wildcard));
}

/* Parses NAME.NAMESPACE.svc, with or without the cluster's domain. */
static bool parse_service_host(const char *host, char name[static 64], char home[static 64])
{
    char zone[5];
    return sscanf(host, "%63[^.].%63[^.].%4[^.]", name, home, zone) == 3 &&
           string_equal(zone, "svc");
}

static void add_named_owner(struct api *api, const char *server, json_t *value, json_t *names)
{
    /* Authorization gets here, and should not wait for endpoints to be updated. */
    const struct services *current = core_service_objects(api->host.core);
    const struct services *services = current != NULL ? current : core_services(api->host.core);
    char host[SERVER_HOST_BYTES], name[64], home[64];
    struct in_addr address;
    const struct service *service = NULL;
    const char *owner = NULL;
    copy_server_host(server, host);
    if (parse_service_host(host, name, home))
        owner = home;
    else if (inet_pton(AF_INET, host, &address) != 1 || address.s_addr == 0)
        owner = find_host_owner(services, host);
    else if ((service = services_at(services, ntohl(address.s_addr))) != NULL)
        owner = service->namespace_name;
    if (owner != NULL)
        json_object_set(names, owner, value);
}

json_t *servers_resolve(struct api *api, json_t *targets)
{
    json_t *names = json_object();
    JSON_OBJECT_FOREACH (target, value, targets) {
        if (strchr(target, ':') != NULL)
            add_named_owner(api, target, value, names);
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

/* Only an ExternalName or a written endpoint can lead to a process of the host. */
static bool service_leads_to_port(const struct service *service, uint16_t called, uint16_t port)
{
    for (size_t i = 0; i < service->endpoints_count; i++)
        for (size_t j = 0; j < service->spec->ports_count; j++)
            if (service->endpoints[i].node == 0 && service->endpoints[i].ports[j] == port)
                return true;
    return service->spec->type == KUBE_SERVICE_TYPE_EXTERNAL_NAME && called == port;
}

bool servers_use_port(const struct services *services, json_t *targets, uint16_t port)
{
    char host[SERVER_HOST_BYTES], name[64], home[64];
    JSON_OBJECT_FOREACH (target, unused, targets) {
        if (strchr(target, ':') == NULL)
            continue;
        const uint16_t called = (uint16_t)strtoul(strrchr(target, ':') + 1, NULL, 10);
        const struct service *service = NULL;
        copy_server_host(target, host);
        if (!parse_service_host(host, name, home)
                ? called == port
                : (service = services_find(services, home, name)) != NULL &&
                      service_leads_to_port(service, called, port))
            return true;
    }
    return false;
}

/* Without a route for the host, wider wildcards and the routes without a host may serve it. */
void servers_add_route_owners(const struct services *services, const char *name, json_t *owners)
{
    char host[SERVER_HOST_BYTES], wildcard[SERVER_HOST_BYTES + 1];
    copy_server_host(name, host);
    const char *exact = find_host_owner(services, host);
    const char *owner = exact != NULL ? exact : services_host_owner(services, "");
    if (owner != NULL)
        json_object_set_new(owners, owner, json_true());
    for (const char *dot = host; exact == NULL && (dot = strchr(dot, '.')) != NULL;)
        if ((owner = services_host_owner(services, wildcard_for(++dot, wildcard))) != NULL)
            json_object_set_new(owners, owner, json_true());
}
