#include "net_check.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>

#include "agent_internal.h"
#include "api/api_service.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "dns/message.h"
#include "ingress_proxy/service_entries.h"
#include "network/podnet.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "service/service.h"
#include "subnet.h"

/* Time limit for a node's probes. It bounds the wait of a client that checks all nodes. */
#define RESPONSE_MS_MAX 1000
/* Retry interval while this node's DNS server refuses connections. It starts in tens of
 * milliseconds. */
#define RETRY_MS 50
/* Maximum nodes and Services to probe. In a large cluster, a sample is enough. */
#define MEMBERS_MAX  256
#define SERVICES_MAX 32
/* A name that every node's DNS server always has. */
#define KNOWN_NAME "kubernetes.default.svc." CLUSTER_DOMAIN

struct probe {
    char what[16]; /* "node", "pods", "dns", "service", "node port", "external" */
    char to[320];
    struct sockaddr_in at;
    const char *hint; /* A description of the network path, or NULL. */
    bool plain;       /* The path uses VXLAN, which can be read and forged in transit. */
    const char *name; /* The DNS name to query over UDP, or NULL to test only a TCP connection. */
    const char *dns_problem; /* What is wrong with the DNS answer, or NULL. */
    bool may_be_starting; /* The target is this node's DNS server, which may still be starting. */
    int fd;
    bool is_done;
    int errnum;
    uint32_t took_ms;
};

struct net_check {
    uv_work_t work;
    struct agent *agent;
    void (*done)(void *user, json_t *probes);
    void *user;
    struct probe *probes;
    size_t count, capacity;
    size_t members_count, services_count;
};

/* ---- Listing the probes, on the event loop */

static struct probe *add(struct net_check *check, const char *what, uint32_t ip, uint16_t port)
{
    MEM_GROW(check->probes, check->count, check->capacity);
    struct probe *probe = &check->probes[check->count++];
    *probe = (struct probe){
        .at = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(ip)},
        .fd = -1};
    (void)snprintf(probe->what, sizeof(probe->what), "%s", what);
    return probe;
}

static uint32_t number_of(const uint8_t ip[static 16])
{
    return load_be32(ip + 12);
}

static const char *hint_of(const struct agent *agent, const struct address *node)
{
    enum podnet_path path;
    if (!podnet_path(agent->podnet, node, &path))
        return "its pod subnet is not known yet";
    return path == PODNET_PATH_NONE
               ? "there is no route, or the route requires WireGuard and a kernel lacks it"
           : path == PODNET_PATH_WIREGUARD ? "packets use WireGuard, UDP port 7602"
           : path == PODNET_PATH_VXLAN     ? "packets use VXLAN, UDP port 7601"
                                           : "packets are routed directly to the node";
}

/* Adds the probes for a node. Its pod network is probed at the DNS server on its pod gateway. */
static bool add_member(void *context, const struct core_member *member)
{
    struct net_check *check = context;
    const struct wire_member *record = member->record;
    struct address node = {.port = 0};
    struct subnet subnet;
    if (member->status != CORE_MEMBER_ALIVE && member->status != CORE_MEMBER_SUSPECT)
        return true;
    memcpy(node.ip, record->address.ip, sizeof(node.ip));
    struct probe *probes[2] = {NULL, NULL};
    if (!member->self && address_is_ipv4(&node)) {
        probes[0] = add(check, "node", number_of(node.ip), record->address.port);
        (void)snprintf(probes[0]->to, sizeof(probes[0]->to), "%.*s", (int)record->name.size_bytes,
                       (const char *)record->name.data);
    }
    if (subnet_decode(record->pod_subnet, &subnet)) {
        probes[1] =
            add(check, member->self ? "dns" : "pods", number_of(subnet.network.ip) + 1, DNS_PORT);
        (void)snprintf(probes[1]->to, sizeof(probes[1]->to), "%.*s", (int)record->name.size_bytes,
                       (const char *)record->name.data);
        probes[1]->hint = member->self ? "the DNS server (shoal edge) does not respond"
                                       : hint_of(check->agent, &node);
        probes[1]->may_be_starting = member->self;
        probes[1]->name = member->self ? KNOWN_NAME : NULL;
        enum podnet_path path;
        probes[1]->plain =
            podnet_path(check->agent->podnet, &node, &path) && path == PODNET_PATH_VXLAN;
    }
    return ++check->members_count < MEMBERS_MAX;
}

static bool add_service(void *context, const struct service *service)
{
    struct net_check *check = context;
    const struct model_service *spec = service->spec;
    bool ready = false;
    for (size_t i = 0; i < service->endpoints_count; i++)
        ready = ready || service->endpoints[i].ready;
    /* With the traffic policy Local, nodes without a pod of the Service do not respond. */
    for (size_t i = 0; i < spec->ports_count && ready && !spec->internal_local; i++) {
        if (spec->ports[i].protocol != MODEL_PROTOCOL_TCP || service->cluster_ip == 0)
            continue;
        struct probe *probe = add(check, "service", service->cluster_ip, spec->ports[i].port);
        (void)snprintf(probe->to, sizeof(probe->to), "%s/%s", service->namespace_name,
                       service->name);
        if (service->node_ports[i] != 0 && !spec->external_local) {
            probe = add(check, "node port", number_of(check->agent->local_address.ip),
                        service->node_ports[i]);
            (void)snprintf(probe->to, sizeof(probe->to), "%s/%s", service->namespace_name,
                           service->name);
        }
        check->services_count++;
        break;
    }
    return check->services_count < SERVICES_MAX;
}

/* ---- Running the probes, in the worker */

static uint64_t now_ms(void)
{
    return agent_now().boot_ms;
}

/* Sends a query for the address of the name (RFC 1035 4.1). */
static ssize_t send_query(const struct probe *probe)
{
    uint8_t query[DNS_HEADER_BYTES + DNS_NAME_BYTES_MAX + 4] = {[1] = 1, [2] = 1, [5] = 1};
    struct dns_name name;
    ASSERT(dns_name_parse(probe->name, &name));
    size_t size_bytes = DNS_HEADER_BYTES + (size_t)name.size_bytes;
    memcpy(query + DNS_HEADER_BYTES, name.data, name.size_bytes);
    query[size_bytes + 1] = DNS_TYPE_A;
    query[size_bytes + 3] = DNS_CLASS_IN;
    return send(probe->fd, query, size_bytes + 4, 0);
}

static void begin(struct probe *probe)
{
    int type = probe->name != NULL ? SOCK_DGRAM : SOCK_STREAM;
    probe->fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (probe->fd < 0 ||
        (connect(probe->fd, (const struct sockaddr *)&probe->at, sizeof(probe->at)) < 0 &&
         errno != EINPROGRESS) ||
        (probe->name != NULL && send_query(probe) < 0)) {
        probe->is_done = true;
        probe->errnum = errno;
    }
}

static void read_response(struct probe *probe)
{
    uint8_t response[DNS_DATAGRAM_BYTES_MAX];
    struct dns_reader reader;
    ssize_t size_bytes = recv(probe->fd, response, sizeof(response), 0);
    if (size_bytes < 0)
        probe->errnum = errno;
    else if (!dns_reader_init(&reader, (struct bytes){response, (size_t)size_bytes}) ||
             reader.code != DNS_CODE_OK || reader.answers_count == 0)
        probe->dns_problem = "the DNS server cannot resolve " KNOWN_NAME;
}

static void finish_probe(struct probe *probe, uint64_t began_ms)
{
    socklen_t size_bytes = sizeof(probe->errnum);
    probe->is_done = true;
    probe->took_ms = (uint32_t)(now_ms() - began_ms);
    if (getsockopt(probe->fd, SOL_SOCKET, SO_ERROR, &probe->errnum, &size_bytes) < 0)
        probe->errnum = errno;
    if (probe->name != NULL && probe->errnum == 0)
        read_response(probe);
}

/* Runs all probes that have no result yet, and waits for them. */
static void run_pending(struct net_check *check, uint64_t began_ms)
{
    struct pollfd *waits = MEM_NEW_ARRAY(struct pollfd, check->count + 1);
    uint64_t passed_ms = now_ms() - began_ms;
    size_t left_count = 1;
    for (size_t i = 0; i < check->count; i++)
        if (!check->probes[i].is_done)
            begin(&check->probes[i]);
    while (left_count > 0 && passed_ms < RESPONSE_MS_MAX) {
        left_count = 0;
        for (size_t i = 0; i < check->count; i++) {
            const struct probe *probe = &check->probes[i];
            waits[i] = (struct pollfd){.fd = probe->is_done ? -1 : probe->fd,
                                       .events = probe->name != NULL ? POLLIN : POLLOUT};
            left_count += !probe->is_done;
        }
        if (left_count > 0)
            (void)poll(waits, check->count, (int)(RESPONSE_MS_MAX - passed_ms));
        for (size_t i = 0; i < check->count; i++)
            if (waits[i].fd >= 0 && waits[i].revents != 0)
                finish_probe(&check->probes[i], began_ms);
        passed_ms = now_ms() - began_ms;
    }
    for (size_t i = 0; i < check->count; i++) {
        fd_close(check->probes[i].fd);
        check->probes[i].fd = -1;
    }
    mem_free(waits);
}

/* Resets the probes that a DNS server refused while it may have been starting. Returns true if
 * there were any. */
static bool reset_refused_probes(struct net_check *check)
{
    bool any = false;
    for (size_t i = 0; i < check->count; i++) {
        struct probe *probe = &check->probes[i];
        if (!probe->may_be_starting || probe->errnum != ECONNREFUSED)
            continue;
        probe->is_done = false;
        probe->errnum = 0;
        any = true;
    }
    return any;
}

static void work(uv_work_t *request)
{
    struct net_check *check = request->data;
    uint64_t began_ms = now_ms();
    run_pending(check, began_ms);
    /* Leave time for the response to the last attempt. */
    while (now_ms() - began_ms + 2 * RETRY_MS < RESPONSE_MS_MAX && reset_refused_probes(check)) {
        uv_sleep(RETRY_MS);
        run_pending(check, began_ms);
    }
}

/* ---- Reporting, on the event loop */

static json_t *probe_to_json(const struct probe *probe)
{
    char address[INET_ADDRSTRLEN] = "";
    struct buf error = BUF_INIT;
    (void)inet_ntop(AF_INET, &probe->at.sin_addr, address, sizeof(address));
    json_t *json = json_pack("{s:s, s:s, s:s, s:i, s:i}", "what", probe->what, "to", probe->to,
                             "address", address, "port", (int)ntohs(probe->at.sin_port),
                             "milliseconds", (int)probe->took_ms);
    if (probe->plain)
        (void)json_object_set_new(json, "plain", json_true());
    if (probe->errnum == ECONNREFUSED)
        (void)json_object_set_new(json, "refused", json_true());
    if (!probe->is_done)
        buf_append_text(&error, "no response within 1 s: packets are being dropped in transit");
    else if (probe->errnum != 0)
        buf_append_text(&error, strerror(probe->errnum));
    else if (probe->dns_problem != NULL)
        buf_append_text(&error, probe->dns_problem);
    if (error.size_bytes > 0 && probe->hint != NULL)
        buf_printf(&error, " (%s)", probe->hint);
    if (error.size_bytes > 0)
        (void)json_object_set_new(json, "error", json_string(buf_text(&error)));
    buf_fini(&error);
    return json;
}

/* Returns true if the host has a route to external networks. Sends nothing. */
static bool has_route_outside(void)
{
    struct sockaddr_in anywhere = {.sin_family = AF_INET, .sin_port = htons(9)};
    /* A documentation address (RFC 5737). */
    (void)inet_pton(AF_INET, "192.0.2.1", &anywhere.sin_addr);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool found = fd >= 0 && connect(fd, (const struct sockaddr *)&anywhere, sizeof(anywhere)) == 0;
    fd_close(fd);
    return found;
}

/* Reports external connectivity, which is inferred from the pods' own traffic. */
static json_t *external_to_json(const struct agent *agent)
{
    struct core_member self;
    json_t *json = json_pack("{s:s, s:s}", "what", "external", "to", "external networks");
    if (core_member(agent->core, agent->identity.id, &self) && self.network_problem.size_bytes > 0)
        (void)json_object_set_new(
            json, "error",
            json_stringn((const char *)self.network_problem.data, self.network_problem.size_bytes));
    else if (!has_route_outside())
        (void)json_object_set_new(json, "error", json_string("the host has no default route"));
    return json;
}

static void on_worked(uv_work_t *request, int status)
{
    struct net_check *check = request->data;
    json_t *probes = json_array();
    (void)status;
    for (size_t i = 0; i < check->count; i++)
        (void)json_array_append_new(probes, probe_to_json(&check->probes[i]));
    (void)json_array_append_new(probes, external_to_json(check->agent));
    check->done(check->user, probes);
    mem_free(check->probes);
    mem_free(check);
}

void net_check_begin(void *context, void (*done)(void *user, json_t *probes), void *user)
{
    struct agent *agent = context;
    struct net_check *check = MEM_NEW(struct net_check);
    struct arena arena;
    *check = (struct net_check){.agent = agent, .done = done, .user = user};
    check->work.data = check;
    runtime_start_ingress_proxy(agent->runtime);
    core_each_member(agent->core, add_member, check);
    arena_init(&arena, SIZE_MAX);
    (void)add_service(check, api_service_build(agent->core, &arena));
    arena_fini(&arena);
    services_each(core_services(agent->core), NULL, add_service, check);
    ASSERT(uv_queue_work(agent->loop, &check->work, work, on_worked) == 0);
}
