#include "service_links.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agent_internal.h"

struct links {
    struct podspec *podspec;
    struct model_env env[RUNTIME_SERVICE_LINKS_MAX];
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
    (void)vsnprintf(name, sizeof(name), format, arguments);
    va_end(arguments);
    if (links->count == RUNTIME_SERVICE_LINKS_MAX)
        return;
    for (char *c = name; *c != '\0'; c++)
        *c = *c == '-' ? '_' : *c >= 'a' && *c <= 'z' ? (char)(*c - 'a' + 'A') : *c;
    struct arena *arena = &links->podspec->arena;
    links->env[links->count++] = (struct model_env){
        .name = (const char *)arena_copy(arena, name, strlen(name)).data,
        .value = {.text = (const char *)arena_copy(arena, value, strlen(value)).data}};
}

/* Adds the variables of Docker's legacy container links. */
static void put_port(struct links *links, const struct service *service, const char *ip,
                     const struct model_service_port *port, bool first)
{
    char url[64], number[8], protocol[8];
    const char *name = service->name;
    (void)snprintf(number, sizeof(number), "%u", port->port);
    (void)snprintf(protocol, sizeof(protocol), "%s",
                   port->protocol == MODEL_PROTOCOL_UDP    ? "udp"
                   : port->protocol == MODEL_PROTOCOL_SCTP ? "sctp"
                                                           : "tcp");
    (void)snprintf(url, sizeof(url), "%s://%s:%s", protocol, ip, number);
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
    (void)snprintf(ip, sizeof(ip), "%u.%u.%u.%u", service->cluster_ip >> 24,
                   service->cluster_ip >> 16 & 255, service->cluster_ip >> 8 & 255,
                   service->cluster_ip & 255);
    (void)snprintf(number, sizeof(number), "%u", service->spec->ports[0].port);
    put(links, ip, "%s_SERVICE_HOST", service->name);
    put(links, number, "%s_SERVICE_PORT", service->name);
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        const struct model_service_port *port = &service->spec->ports[i];
        (void)snprintf(number, sizeof(number), "%u", port->port);
        if (port->name[0] != '\0')
            put(links, number, "%s_SERVICE_PORT_%s", service->name, port->name);
        put_port(links, service, ip, port, i == 0);
    }
    return links->count < RUNTIME_SERVICE_LINKS_MAX;
}

static const struct model_container *
add_links(const struct links *links, const struct model_container *containers, size_t count)
{
    struct arena *arena = &links->podspec->arena;
    struct model_container *changed = arena_alloc(arena, count + 1, sizeof(*changed));
    for (size_t i = 0; i < count; i++) {
        struct model_env *env =
            arena_alloc(arena, links->count + containers[i].env_count, sizeof(*env));
        memcpy(env, links->env, links->count * sizeof(*env));
        if (containers[i].env_count > 0)
            memcpy(env + links->count, containers[i].env, containers[i].env_count * sizeof(*env));
        changed[i] = containers[i];
        changed[i].env = env;
        changed[i].env_count += links->count;
    }
    return changed;
}

void service_links_add(const struct agent *agent, struct podspec *podspec)
{
    struct model_pod *spec = &podspec->spec;
    struct links links = {.podspec = podspec};
    if (!spec->no_service_links)
        services_each(core_services(agent->core), spec->namespace_name, put_service, &links);
    if (links.count == 0)
        return;
    spec->init_containers = add_links(&links, spec->init_containers, spec->init_containers_count);
    spec->containers = add_links(&links, spec->containers, spec->containers_count);
}
