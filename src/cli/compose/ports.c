/* Converts ports and network aliases. In Compose, other services can reach every port by the
 * service's name, and `ports` publishes some, possibly under another number. One Service therefore
 * exposes the container ports to pods, and a second one of type LoadBalancer exposes the published
 * ports on every node. */
#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "convert.h"
#include "model/encoding/json_field.h"

#define PORTS_IN_RANGE_MAX 100

struct port_range {
    long first, last;
};

/* Parses "80" or "3000-3005". */
static bool parse_range(const char *text, struct port_range *ret_range)
{
    char *end = NULL;
    ret_range->first = strtol(text, &end, 10);
    ret_range->last = ret_range->first;
    if (end != text && *end == '-')
        ret_range->last = strtol(end + 1, &end, 10);
    return end != text && *end == '\0' && ret_range->first > 0 && ret_range->last <= 65535 &&
           ret_range->last >= ret_range->first &&
           ret_range->last - ret_range->first < PORTS_IN_RANGE_MAX;
}

/* Adds a named Service port unless it already exists. */
static void add_port(json_t *ports, long port, long target, const char *protocol)
{
    char name[32];
    bool udp = strcmp(protocol, "udp") == 0;
    (void)snprintf(name, sizeof(name), "%s-%ld", udp ? "udp" : "tcp", port);
    if (field_find(ports, "name", name) != NULL)
        return;
    json_t *result = json_pack("{s:s, s:I, s:I}", "name", name, "port", (json_int_t)port,
                               "targetPort", (json_int_t)target);
    if (udp)
        (void)json_object_set_new(result, "protocol", json_string("UDP"));
    (void)json_array_append_new(ports, result);
}

/* ---- Parsing */

struct port_mapping {
    const char *host, *published, *target, *protocol, *mode;
};

static bool is_every_address(const char *host)
{
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 ||
           strcmp(host, "[::]") == 0;
}

static void publish(struct service *service, const struct port_mapping *mapping,
                    const struct model_path *path)
{
    struct port_range target, published = {0, 0};
    bool open = mapping->published[0] != '\0';
    if (!parse_range(mapping->target, &target) ||
        (open && (!parse_range(mapping->published, &published) ||
                  published.last - published.first != target.last - target.first))) {
        convert_error(service->conversion, path,
                      "must have the form PUBLISHED:CONTAINER, such as 8080:80");
        return;
    }
    /* A port bound to one host address is not published, because a Service would expose it on all
     * addresses. */
    bool local = !is_every_address(mapping->host);
    if (local)
        convert_note(service->conversion, path,
                     "a port bound to one address (%.50s) is not published; only pods can reach "
                     "it. For local access, run: shoal port-forward service/%s %ld",
                     mapping->host, service->object_name, target.first);
    else if (!open)
        convert_note(service->conversion, path,
                     "no published port, so only pods can reach it. For local access, run: shoal "
                     "port-forward service/%s %ld",
                     service->object_name, target.first);
    for (long i = 0; i <= target.last - target.first; i++) {
        add_port(service->internal_ports, target.first + i, target.first + i, mapping->protocol);
        if (open && !local && strcmp(mapping->mode, "host") == 0)
            convert_push(service->container, "ports",
                         json_pack("{s:I, s:I, s:s}", "containerPort",
                                   (json_int_t)(target.first + i), "hostPort",
                                   (json_int_t)(published.first + i), "protocol",
                                   strcmp(mapping->protocol, "udp") == 0 ? "UDP" : "TCP"));
        else if (open && !local)
            add_port(service->public_ports, published.first + i, target.first + i,
                     mapping->protocol);
    }
}

/* Parses the short syntax "[[HOST:]PUBLISHED:]CONTAINER[/PROTOCOL]". */
static void read_short(struct service *service, const char *text, const struct model_path *path)
{
    const char *protocol = "tcp";
    char *parts = convert_split(text, '/', &protocol);
    char *numbers = parts != NULL ? parts : mem_strdup(text);
    struct port_mapping mapping = {
        .host = "", .published = "", .target = numbers, .protocol = protocol, .mode = ""};
    char *last = strrchr(numbers, ':');
    if (last != NULL) {
        *last = '\0';
        mapping.target = last + 1;
        mapping.published = numbers;
        char *before = strrchr(numbers, ':');
        if (before != NULL) {
            *before = '\0';
            mapping.host = numbers;
            mapping.published = before + 1;
        }
    }
    publish(service, &mapping, path);
    mem_free(numbers);
}

static const char *text_or(struct service *service, json_t *object, const char *field,
                           const struct model_path *path, const char *otherwise)
{
    json_t *value = json_object_get(object, field);
    const char *text = value != NULL
                           ? convert_text(service->conversion, value, MODEL_PATH_KEY(path, field))
                           : NULL;
    return text != NULL ? text : otherwise;
}

/* Parses the long syntax. Rejects unknown fields as Compose does, because a misspelled host_ip
 * would publish the port. */
static void read_long(struct service *service, json_t *item, const struct model_path *path)
{
    static const char *const fields[] = {"host_ip", "published", "target",      "protocol",
                                         "mode",    "name",      "app_protocol"};
    const char *field = NULL;
    json_t *value = NULL;
    json_object_foreach(item, field, value)
    {
        bool known = strncmp(field, "x-", 2) == 0;
        for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
            known = known || strcmp(field, fields[i]) == 0;
        if (!known)
            convert_error(service->conversion, MODEL_PATH_KEY(path, field),
                          "unknown port field; to set the address, use host_ip");
    }
    publish(service,
            &(struct port_mapping){.host = text_or(service, item, "host_ip", path, ""),
                                   .published = text_or(service, item, "published", path, ""),
                                   .target = text_or(service, item, "target", path, ""),
                                   .protocol = text_or(service, item, "protocol", path, "tcp"),
                                   .mode = text_or(service, item, "mode", path, "")},
            path);
}

void ports_published(struct service *service, json_t *value, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(value); i++) {
        json_t *item = json_array_get(value, i);
        const struct model_path *at = MODEL_PATH_INDEX(path, i);
        const char *text =
            json_is_object(item) ? NULL : convert_text(service->conversion, item, at);
        if (text != NULL)
            read_short(service, text, at);
        else if (json_is_object(item))
            read_long(service, item, at);
    }
}

void ports_exposed(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *protocol = "tcp";
        const char *text = json_text(json_array_get(list, i));
        char *number = convert_split(text, '/', &protocol);
        struct port_range range;
        if (parse_range(number != NULL ? number : text, &range))
            for (long port = range.first; port <= range.last; port++)
                add_port(service->internal_ports, port, port, protocol);
        else
            convert_error(service->conversion, MODEL_PATH_INDEX(path, i), "invalid port '%.40s'",
                          text);
        mem_free(number);
    }
    json_decref(list);
}

/* ---- Aliases */

static void add_name(json_t *names, const char *name)
{
    char plain[NAME_BYTES_MAX];
    convert_name(name, plain);
    for (size_t i = 0; i < json_array_size(names); i++)
        if (strcmp(json_text(json_array_get(names, i)), plain) == 0)
            return;
    (void)json_array_append_new(names, json_string(plain));
}

/* Collects network aliases, as in {backend: {aliases: [database]}}. */
void ports_networks(struct service *service, json_t *value, const struct model_path *path)
{
    const char *name = NULL;
    json_t *network = NULL;
    (void)path;
    json_object_foreach(value, name, network)
    {
        json_t *aliases = json_object_get(network, "aliases");
        for (size_t i = 0; i < json_array_size(aliases); i++)
            if (json_is_string(json_array_get(aliases, i)))
                add_name(service->names, json_text(json_array_get(aliases, i)));
    }
}

/* Warns about "SERVICE:ALIAS" links, because aliases cannot be private to one service. */
void ports_links(struct service *service, json_t *value, const struct model_path *path)
{
    json_t *list = convert_list(service->conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *alias = NULL;
        char *other = convert_split(json_text(json_array_get(list, i)), ':', &alias);
        if (other != NULL && strcmp(other, alias) != 0)
            convert_note(service->conversion, MODEL_PATH_INDEX(path, i),
                         "use the name %s, or give %s that alias under `networks`", other, other);
        mem_free(other);
    }
    json_decref(list);
}

/* ---- The Services */

static void add_service(const struct service *service, const char *name, const char *type,
                        json_t *ports)
{
    json_t *spec = json_pack("{s:{s:s}}", "selector", "app", service->object_name);
    if (type != NULL)
        (void)json_object_set_new(spec, "type", json_string(type));
    if (json_array_size(ports) > 0)
        (void)json_object_set(spec, "ports", ports);
    else /* Without ports, use a headless Service, which exposes all ports of the pods. */
        (void)json_object_set_new(spec, "clusterIP", json_string("None"));
    (void)json_array_append_new(service->conversion->workloads,
                                convert_object(service->conversion, "v1", "Service", name,
                                               service->object_name,
                                               json_pack("{s:o}", "spec", spec)));
}

/* Returns true if every port is published under its own number, so that one Service suffices. */
static bool all_public(const struct service *service)
{
    size_t index = 0;
    json_t *port = NULL;
    json_array_foreach(service->internal_ports, index, port)
    {
        json_t *open = field_find(service->public_ports, "name", field_text(port, "name"));
        if (!json_equal(open, port))
            return false;
    }
    return json_array_size(service->internal_ports) == json_array_size(service->public_ports);
}

void ports_finish(struct service *service)
{
    bool published = json_array_size(service->public_ports) > 0;
    bool one = published && all_public(service);
    if (service->kind == SERVICE_JOB && !published)
        return; /* A Job needs no Service. */
    add_service(service, service->object_name, one ? "LoadBalancer" : NULL,
                service->internal_ports);
    if (published && !one) {
        char name[NAME_BYTES_MAX];
        struct buf full = BUF_INIT;
        buf_printf(&full, "%.50s-public", service->object_name);
        convert_name(buf_text(&full), name);
        add_service(service, name, "LoadBalancer", service->public_ports);
        buf_fini(&full);
    }
    for (size_t i = 0; i < json_array_size(service->names); i++)
        if (strcmp(json_text(json_array_get(service->names, i)), service->object_name) != 0)
            add_service(service, json_text(json_array_get(service->names, i)), NULL,
                        service->internal_ports);
}
