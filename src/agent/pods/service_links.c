#include "src/agent/pods/service_links.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "src/agent/agent_internal.h"

struct links {
    struct podspec *podspec;
    struct model_pair env[RUNTIME_SERVICE_LINKS_MAX];
    size_t count;
};

static void put(struct links *links, const char *value, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Adds a variable. Its name is converted to uppercase, with '_' for '-'. */
static void put(struct links *links, const char *value, const char *format, ...)
{
    char name[2 * MODEL_NAME_CHARS_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(name, sizeof(name), format, arguments);
    va_end(arguments);
    if (links->count == RUNTIME_SERVICE_LINKS_MAX)
        return;
    for (char *c = name; *c != '\0'; c++)
        *c = *c == '-' ? '_' : *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
    links->env[links->count++] = (struct model_pair){podspec_strdup(links->podspec, name),
                                                     podspec_strdup(links->podspec, value)};
}

/* Adds the variables of Docker's legacy container links. */
static void put_port(struct links *links, const struct service *service, const char *ip,
                     const struct model_service_port *port, bool first)
{
    char url[64], number[8], protocol[8];
    const char *name = service->name;
    TEXT_FORMAT(number, "%u", port->port);
    TEXT_COPY(protocol, port->protocol == MODEL_PROTOCOL_UDP    ? "udp"
                        : port->protocol == MODEL_PROTOCOL_SCTP ? "sctp"
                                                                : "tcp");
    TEXT_FORMAT(url, "%s://%s:%s", protocol, ip, number);
    if (first)
        put(links, url, "%s_PORT", name);
    put(links, url, "%s_PORT_%s_%s", name, number, protocol);
    put(links, protocol, "%s_PORT_%s_%s_PROTO", name, number, protocol);
    put(links, number, "%s_PORT_%s_%s_PORT", name, number, protocol);
    put(links, ip, "%s_PORT_%s_%s_ADDR", name, number, protocol);
}

static bool put_service(void *context, const struct service *service)
{
    struct links *links = context;
    char ip[16], number[8];
    if (service->cluster_ip == 0 || service->spec->ports_count == 0)
        return true;
    TEXT_FORMAT(ip, "%u.%u.%u.%u", service->cluster_ip >> 24, service->cluster_ip >> 16 & 255,
                service->cluster_ip >> 8 & 255, service->cluster_ip & 255);
    TEXT_FORMAT(number, "%u", service->spec->ports[0].port);
    put(links, ip, "%s_SERVICE_HOST", service->name);
    put(links, number, "%s_SERVICE_PORT", service->name);
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        const struct model_service_port *port = &service->spec->ports[i];
        TEXT_FORMAT(number, "%u", port->port);
        if (port->name[0] != '\0')
            put(links, number, "%s_SERVICE_PORT_%s", service->name, port->name);
        put_port(links, service, ip, port, i == 0);
    }
    return links->count < RUNTIME_SERVICE_LINKS_MAX;
}

void service_links_add(const struct agent *agent, struct podspec *podspec)
{
    struct model_pod *spec = &podspec->spec;
    struct links links = {.podspec = podspec};
    const struct services *services = core_service_objects(agent->core);
    if (spec->fields.enable_service_links)
        services_each(services != NULL ? services : core_services(agent->core),
                      spec->namespace_name, put_service, &links);
    podspec_add_variables(podspec, links.env, links.count);
}
