#include "src/agent/ingress_proxy/service_dns_and_backends.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "dns/resolve.h"
#include "dns/zone.h"
#include "ingress/feed.h"

static void send_name(const struct dns_name *name, const struct buf *records, struct buf *frames)
{
    /* If the records exceed the zone's limit, send as many as fit. */
    size_t size_bytes = 0;
    struct bytes rest = {records->data, records->size_bytes};
    uint16_t type;
    struct bytes data;
    while (dns_record_take(&rest, &type, &data) &&
           size_bytes + 4 + data.size_bytes <= DNS_RECORDS_BYTES_MAX)
        size_bytes += 4 + data.size_bytes;
    if (size_bytes > 0)
        ingress_put_frame(frames, INGRESS_NAME, (struct bytes){name->data, name->size_bytes},
                          (struct bytes){records->data, size_bytes});
}

static void put_address(struct buf *records, uint32_t ip)
{
    const uint8_t data[4] = {(uint8_t)(ip >> 24), (uint8_t)(ip >> 16), (uint8_t)(ip >> 8),
                             (uint8_t)ip};
    dns_record_put(records, DNS_TYPE_A, (struct bytes){data, sizeof(data)});
}

static void put_name(struct buf *records, enum dns_type type, const struct dns_name *name)
{
    dns_record_put(records, type, (struct bytes){name->data, name->size_bytes});
}

/* Appends an SRV record (RFC 2782). All targets have the same priority and weight. */
static void put_srv(struct buf *records, uint16_t port, const struct dns_name *host)
{
    uint8_t data[6 + DNS_NAME_BYTES_MAX] = {0, 0, 0, 100, (uint8_t)(port >> 8), (uint8_t)port};
    for (size_t i = 0; i < host->size_bytes; i++)
        data[6 + i] = host->data[i];
    dns_record_put(records, DNS_TYPE_SRV, (struct bytes){data, 6 + (size_t)host->size_bytes});
}

/* Builds "LABEL.NAME". Returns false if the label is not a valid host name. */
static bool name_below(const char *label, const struct dns_name *name, struct dns_name *ret_name)
{
    struct dns_name first;
    return dns_name_parse(label, &first) &&
           dns_name_join(&first, dns_name_labels_count(&first), name, ret_name);
}

static void send_ptr(uint32_t ip, const struct dns_name *name, struct buf *frames)
{
    char text[40];
    struct dns_name reverse;
    buf_auto_t records = BUF_INIT;
    TEXT_FORMAT(text, "%u.%u.%u.%u.in-addr.arpa", ip & 255, ip >> 8 & 255, ip >> 16 & 255,
                ip >> 24);
    ASSERT(dns_name_parse(text, &reverse));
    put_name(&records, DNS_TYPE_PTR, name);
    send_name(&reverse, &records, frames);
}

/* Builds the pod's DNS name from its hostname, or from its address with dashes if it has none. */
static bool name_of_pod(const struct service_endpoint *endpoint, const struct dns_name *service,
                        struct dns_name *ret_name)
{
    char text[16];
    uint32_t ip = endpoint->ip;
    TEXT_FORMAT(text, "%u-%u-%u-%u", ip >> 24, ip >> 16 & 255, ip >> 8 & 255, ip & 255);
    return name_below(endpoint->hostname[0] != '\0' ? endpoint->hostname : text, service, ret_name);
}

/* Appends an SRV record for each distinct port number, named or not. CoreDNS serves these at the
 * Service's own name, and programs use them for peer discovery. */
static void put_srv_records(struct buf *records, const uint16_t *ports, size_t ports_count,
                            const struct dns_name *host)
{
    for (size_t i = 0; i < ports_count && records->size_bytes < DNS_RECORDS_BYTES_MAX; i++) {
        size_t first = 0;
        while (ports[first] != ports[i])
            first++;
        if (ports[i] != 0 && first == i)
            put_srv(records, ports[i], host);
    }
}

static int compare_hosts(const void *left, const void *right)
{
    const struct service_endpoint *a = left, *b = right;
    int order = strcmp(a->hostname, b->hostname);
    return order != 0 ? order : a->ip < b->ip ? -1 : a->ip > b->ip;
}

/* Sends one entry per name with all of its addresses. During a rolling update, two pods can share a
 * hostname. Unless the Service is headless, only pods with a hostname have a name. */
static void send_hosts(const struct service *service, const struct dns_name *name,
                       struct buf *frames)
{
    MEM_AUTO struct service_endpoint *hosts =
        MEM_NEW_ARRAY(struct service_endpoint, service->endpoints_count + 1);
    buf_auto_t records = BUF_INIT;
    struct dns_name host;
    size_t count = 0;
    for (size_t i = 0; i < service->endpoints_count; i++)
        if (service->endpoints[i].ready &&
            (service->spec->headless || service->endpoints[i].hostname[0] != '\0'))
            hosts[count++] = service->endpoints[i];
    ARRAY_SORT(hosts, count, compare_hosts);
    for (size_t i = 0; i < count; i++) {
        const struct service_endpoint *next = i + 1 < count ? &hosts[i + 1] : NULL;
        if ((next != NULL && compare_hosts(&hosts[i], next) == 0) ||
            !name_of_pod(&hosts[i], name, &host))
            continue;
        put_address(&records, hosts[i].ip);
        send_ptr(hosts[i].ip, &host, frames);
        if (next != NULL && next->hostname[0] != '\0' &&
            string_equal(next->hostname, hosts[i].hostname))
            continue;
        send_name(&host, &records, frames);
        buf_clear(&records);
    }
}

static void send_pods(const struct service *service, const struct dns_name *name,
                      struct buf *frames)
{
    buf_auto_t all = BUF_INIT, servers = BUF_INIT;
    struct dns_name pod;
    send_hosts(service, name, frames);
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (!endpoint->ready)
            continue;
        put_address(&all, endpoint->ip);
        if (name_of_pod(endpoint, name, &pod))
            put_srv_records(&servers, endpoint->ports, service->spec->ports_count, &pod);
    }
    /* Addresses come first, because send_name drops the records that do not fit. */
    buf_append(&all, servers.data, servers.size_bytes);
    send_name(name, &all, frames);
}

/* Sends the SRV records of a named port, such as "_http._tcp.web.default.svc.cluster.local". */
static void send_port(const struct service *service, size_t index, const struct dns_name *name,
                      struct buf *frames)
{
    static const char *const protocols[] = {
        [MODEL_PROTOCOL_TCP] = "tcp", [MODEL_PROTOCOL_UDP] = "udp", [MODEL_PROTOCOL_SCTP] = "sctp"};
    const struct model_service_port *port = &service->spec->ports[index];
    char label[96];
    struct dns_name place, pod;
    buf_auto_t records = BUF_INIT;
    TEXT_FORMAT(label, "_%s._%s", port->name, protocols[port->protocol]);
    if (port->name[0] == '\0' || !name_below(label, name, &place))
        return;
    if (service->cluster_ip != 0)
        put_srv(&records, port->port, name);
    for (size_t i = 0; i < service->endpoints_count && service->cluster_ip == 0; i++)
        if (service->endpoints[i].ready && service->endpoints[i].ports[index] != 0 &&
            name_of_pod(&service->endpoints[i], name, &pod))
            put_srv(&records, service->endpoints[i].ports[index], &pod);
    send_name(&place, &records, frames);
}

static void send_address(const struct service *service, const struct dns_name *name,
                         struct buf *frames)
{
    buf_auto_t records = BUF_INIT;
    uint16_t ports[MODEL_SERVICE_PORTS_MAX];
    ASSERT(service->spec->ports_count <= MODEL_SERVICE_PORTS_MAX);
    for (size_t i = 0; i < service->spec->ports_count; i++)
        ports[i] = service->spec->ports[i].port;
    put_address(&records, service->cluster_ip);
    put_srv_records(&records, ports, service->spec->ports_count, name);
    send_name(name, &records, frames);
    send_ptr(service->cluster_ip, name, frames);
    send_hosts(service, name, frames);
}

/* Includes the pods that are not ready, because replicas often become healthy only after they have
 * found each other. */
static void send_tasks(const struct service *service, const struct dns_name *name,
                       struct buf *frames)
{
    struct dns_name tasks;
    buf_auto_t records = BUF_INIT;
    for (size_t i = 0; i < service->endpoints_count; i++)
        if (!service->endpoints[i].terminating)
            put_address(&records, service->endpoints[i].ip);
    if (name_below("tasks", name, &tasks))
        send_name(&tasks, &records, frames);
}

static void send_dotted(const struct dns_name *name, struct buf *frames)
{
    struct dns_name marker;
    buf_auto_t records = BUF_INIT;
    put_name(&records, DNS_TYPE_PTR, name);
    if (name_below(DNS_DOTTED_LABEL, name, &marker))
        send_name(&marker, &records, frames);
}

static void send_alias(const struct service *service, const struct dns_name *name,
                       struct buf *frames)
{
    struct dns_name target;
    buf_auto_t records = BUF_INIT;
    if (dns_name_parse(service->spec->external_name, &target)) {
        put_name(&records, DNS_TYPE_CNAME, &target);
        send_name(name, &records, frames);
    }
}

const char *ingress_proxy_backend_key(const char *namespace_name, const char *service,
                                      const char *port,
                                      char key[static INGRESS_PROXY_BACKEND_BYTES_MAX])
{
    snprintf(key, INGRESS_PROXY_BACKEND_BYTES_MAX, "%s/%s:%s", namespace_name, service, port);
    return key;
}

/* Appends a port's backends. New requests go to ready pods or, if none is ready, to terminating
 * pods that still serve. Other pods only finish their requests. */
static void put_pods(const struct service *service, size_t index, struct buf *pods)
{
    const struct service_endpoint *endpoints = service->endpoints;
    bool any_ready = false;
    for (size_t i = 0; i < service->endpoints_count; i++)
        any_ready = any_ready ||
                    (service_endpoint_is_used(&endpoints[i]) && endpoints[i].ports[index] != 0);
    for (size_t i = 0; i < service->endpoints_count; i++) {
        if (endpoints[i].ports[index] == 0)
            continue;
        ingress_put_u32(pods, endpoints[i].ip);
        ingress_put_u16(pods, endpoints[i].ports[index]);
        const bool takes =
            any_ready ? service_endpoint_is_used(&endpoints[i]) : endpoints[i].serving;
        ingress_put_u8(pods, !takes                     ? INGRESS_POD_DRAINING
                             : endpoints[i].terminating ? INGRESS_POD_LAST_RESORT
                             : endpoints[i].is_silent   ? INGRESS_POD_SILENT
                                                        : INGRESS_POD_READY);
    }
}

static void send_backend(const struct service *service, size_t index, struct buf *frames)
{
    const struct model_service_port *port = &service->spec->ports[index];
    char number[8], key[INGRESS_PROXY_BACKEND_BYTES_MAX];
    const char *const names[] = {number, port->name};
    buf_auto_t pods = BUF_INIT;
    TEXT_FORMAT(number, "%u", port->port);
    put_pods(service, index, &pods);
    for (size_t i = 0; i < 2 && pods.size_bytes > 0; i++) {
        if (names[i][0] == '\0')
            continue;
        (void)ingress_proxy_backend_key(service->namespace_name, service->name, names[i], key);
        ingress_put_frame(frames, INGRESS_BACKEND, bytes_of_string(key), bytes_of_buf(&pods));
    }
}

void table_entries_of_service(const struct service *service, bool backends, struct buf *frames)
{
    char text[DNS_NAME_TEXT_BYTES_MAX];
    struct dns_name name;
    TEXT_FORMAT(text, "%s.%s.svc." CLUSTER_DOMAIN, service->name, service->namespace_name);
    if (service->spec == NULL || !dns_name_parse(text, &name))
        return;
    if (service->spec->type == KUBE_SERVICE_TYPE_EXTERNAL_NAME)
        send_alias(service, &name, frames);
    else if (service->spec->headless)
        send_pods(service, &name, frames);
    else if (service->cluster_ip != 0)
        send_address(service, &name, frames);
    if (service->spec->has_tasks_name)
        send_tasks(service, &name, frames);
    if (service->spec->has_dotted_name)
        send_dotted(&name, frames);
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        send_port(service, i, &name, frames);
        if (backends && service->spec->ports[i].protocol == MODEL_PROTOCOL_TCP)
            send_backend(service, i, frames);
    }
}

void table_entries_of_auth_server(const struct service *service, struct buf *frames)
{
    for (size_t i = 0; service->spec != NULL && i < service->spec->ports_count; i++) {
        const struct model_service_port *port = &service->spec->ports[i];
        char name[32], key[INGRESS_PROXY_BACKEND_BYTES_MAX];
        buf_auto_t pods = BUF_INIT;
        TEXT_FORMAT(name, "%u" INGRESS_PROXY_AUTH_SUFFIX, port->port);
        (void)ingress_proxy_backend_key(service->namespace_name, service->name, name, key);
        put_pods(service, i, &pods);
        if (port->protocol == MODEL_PROTOCOL_TCP && pods.size_bytes > 0)
            ingress_put_frame(frames, INGRESS_BACKEND, bytes_of_string(key), bytes_of_buf(&pods));
    }
}

void table_entries_of_dns_service(uint32_t dns_ip, struct buf *frames)
{
    static const struct model_service_port ports[] = {
        {.name = "dns", .protocol = MODEL_PROTOCOL_UDP, .port = DNS_PORT},
        {.name = "dns-tcp", .protocol = MODEL_PROTOCOL_TCP, .port = DNS_PORT}};
    static const struct model_service spec = {.ports = ports, .ports_count = 2};
    const struct service service = {.spec = &spec,
                                    .namespace_name = MODEL_DNS_SERVICE_NAMESPACE,
                                    .name = MODEL_DNS_SERVICE_NAME,
                                    .cluster_ip = dns_ip};
    table_entries_of_service(&service, false, frames);
}

/* The version of the Kubernetes DNS specification (section 2.2). */
void table_entries_of_zone(struct buf *frames)
{
    struct dns_name name;
    buf_auto_t records = BUF_INIT;
    ASSERT(dns_name_parse("dns-version." CLUSTER_DOMAIN, &name));
    dns_record_put(&records, DNS_TYPE_TXT, bytes_of_string("\0051.1.0"));
    send_name(&name, &records, frames);
}
