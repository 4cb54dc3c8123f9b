#include "src/ingress/dns/dns_server.h"

#include <string.h>
#include <unistd.h>

#include <sys/socket.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/tree.h"
#include "dns/cache.h"
#include "ingress/limits_reached.h"
#include "src/ingress/dns/dns_tcp.h"
#include "src/ingress/dns/upstream.h"

/* Datagrams per loop iteration, so that other work is not starved. */
#define DATAGRAMS_MAX 64
/* Time limit for each name of a search. A pod's resolver waits 5 s before it repeats its query. */
#define SEARCH_WAIT_MS 4500
/* Descriptors are divided so that there are this many pending queries for each TCP client. A query
 * needs a socket for each upstream server. */
#define WAITING_PER_TCP_CLIENT 8
/* A client may use a quarter of the pending queries that the others leave, so that a few busy
 * ones cannot lock out the rest. Clients are told apart by the last byte of their address, which is
 * exact for the default pod range. */
#define SHARE_DIVISOR 4

/* Exists while the tenant has queries that are waiting. */
struct tenant {
    RB_ENTRY(tenant) by_id;
    uint64_t id;
    size_t waiting_count;
};

struct dns_server {
    uv_loop_t *loop;
    struct dns_zone *zone;
    struct dns_networks *networks;
    /* The known clients. A name is one label with the address; its records have the `own_domain`
     * (PTR), the namespace (TXT) and the member name (SRV). */
    struct dns_zone *clients;
    uint32_t first_pod_ip, last_pod_ip;
    struct dns_name default_domain; /* The `own_domain` of the other clients. */
    struct dns_domains domains;
    bool has_domain;
    uint64_t seed;
    struct dns_cache *cache;
    struct upstream *upstream;
    uv_poll_t poll;
    int udp_fd, tcp_fd; /* -1 if disabled. */
    bool started;
    struct dns_tcp *tcp;
    struct buf reply; /* The reply to the current query. */
    size_t tcp_clients_max, waiting_max;
    size_t waiting_count, waiting_by_client[UINT8_MAX + 1];
    RB_HEAD(tenants, tenant) tenants;
};

TREE_GENERATE_BY(tenants, tenant, by_id, compare_u64(a->id, b->id))

/* A query that is waiting for upstream servers. */
struct waiting {
    struct dns_server *dns_server;
    struct dns_requester requester;
    struct dns_query query;
    struct dns_plan plan;
    size_t bytes_max;
    struct tenant *tenant;
};

static const uint8_t *ip_of(const struct dns_requester *requester)
{
    return (const uint8_t *)&((const struct sockaddr_in *)&requester->address)->sin_addr;
}

static uint16_t port_of(const struct dns_requester *requester)
{
    return ntohs(((const struct sockaddr_in *)&requester->address)->sin_port);
}

static void send_reply(struct dns_server *dns_server, const struct dns_requester *requester)
{
    const struct buf *reply = &dns_server->reply;
    if (requester->client != NULL)
        dns_tcp_reply(requester->client, bytes_of_buf(reply));
    else if (requester->fd >= 0) /* If the send buffer is full, the reply is dropped. */
        (void)sendto(requester->fd, reply->data, reply->size_bytes, MSG_DONTWAIT,
                     (const struct sockaddr *)&requester->address, requester->address_bytes);
}

static void finish(struct waiting *waiting)
{
    struct dns_server *dns_server = waiting->dns_server;
    send_reply(dns_server, &waiting->requester);
    if (waiting->requester.client != NULL)
        dns_tcp_release(waiting->requester.client);
    dns_server->waiting_count--;
    dns_server->waiting_by_client[ip_of(&waiting->requester)[3]]--;
    if (--waiting->tenant->waiting_count == 0)
        mem_free(RB_REMOVE(tenants, &dns_server->tenants, waiting->tenant));
    mem_free(waiting);
}

static void on_answer(void *user, struct bytes answer);

/* The cache holds only answers without DNSSEC records, which the upstream server has validated. */
static bool uses_cache(const struct dns_query *query)
{
    return !query->wants_dnssec && !query->checking_disabled;
}

/* Continues the plan with an answer. Returns true if that finished the query. */
static bool resume(struct waiting *waiting, struct bytes answer)
{
    struct dns_server *dns_server = waiting->dns_server;
    buf_clear(&dns_server->reply);
    if (!dns_resume(&dns_server->domains, &waiting->query, &waiting->plan, answer,
                    waiting->bytes_max, &dns_server->reply))
        return false;
    finish(waiting);
    return true;
}

/* Follows the plan until it has an answer or must query an upstream server. */
static void follow(struct waiting *waiting)
{
    struct dns_server *dns_server = waiting->dns_server;
    const struct dns_plan *plan = &waiting->plan;
    struct buf kept = BUF_INIT;
    while (uses_cache(&waiting->query) && dns_cache_get(dns_server->cache, &plan->name, plan->type,
                                                        uv_now(dns_server->loop), &kept)) {
        bool is_finished = resume(waiting, bytes_of_buf(&kept));
        buf_fini(&kept);
        if (is_finished)
            return;
    }
    struct dns_query query = waiting->query;
    query.name = plan->name;
    query.type = plan->type;
    upstream_query(dns_server->upstream, &query,
                   plan->kind == DNS_PLAN_SEARCH ? SEARCH_WAIT_MS : UINT64_MAX, on_answer, waiting);
}

static void on_answer(void *user, struct bytes answer)
{
    struct waiting *waiting = user;
    struct dns_server *dns_server = waiting->dns_server;
    if (uses_cache(&waiting->query))
        dns_cache_put(dns_server->cache, &waiting->plan.name, waiting->plan.type,
                      uv_now(dns_server->loop), answer);
    if (!resume(waiting, answer))
        follow(waiting);
}

static struct dns_name client_key(const uint8_t ip[static 4])
{
    struct dns_name key = {.size_bytes = 6, .data = {4}};
    memcpy(key.data + 1, ip, 4);
    return key;
}

/* Finds one of the records of a known client. */
static bool find_client(const struct dns_server *dns_server, const struct dns_requester *requester,
                        uint16_t wanted_type, struct bytes *ret_data)
{
    const struct dns_name key = client_key(ip_of(requester));
    struct bytes records;
    uint16_t type;
    if (!dns_zone_find(dns_server->clients, &key, &records))
        return false;
    while (dns_record_take(&records, &type, ret_data))
        if (type == wanted_type)
            return true;
    return false;
}

/* An unknown client, such as a pod on the host's network, is a tenant of its own. */
static uint64_t tenant_of_requester(void *context, const struct dns_requester *requester)
{
    const struct dns_server *dns_server = context;
    struct bytes name;
    if (!find_client(dns_server, requester, DNS_TYPE_TXT, &name))
        name = (struct bytes){ip_of(requester), 4};
    return share_tenant(name);
}

static void forward_query(struct dns_server *dns_server, const struct dns_requester *requester,
                          const struct dns_query *query, const struct dns_plan *plan,
                          size_t bytes_max)
{
    size_t *client_count = &dns_server->waiting_by_client[ip_of(requester)[3]];
    size_t others_count = dns_server->waiting_count - *client_count;
    struct tenant probe = {.id = tenant_of_requester(dns_server, requester)};
    struct tenant *tenant = RB_FIND(tenants, &dns_server->tenants, &probe);
    const struct share_usage share = {tenant != NULL ? tenant->waiting_count : 0,
                                      dns_server->waiting_count};
    if (SHARE_DIVISOR * *client_count >= dns_server->waiting_max - others_count ||
        !share_fits(dns_server->waiting_max, share, 1)) {
        ingress_limit_note_reached(INGRESS_LIMIT_DNS_QUERIES);
        dns_reply_error(query, DNS_CODE_SERVER_FAILED, &dns_server->reply);
        send_reply(dns_server, requester);
        return;
    }
    if (tenant == NULL) {
        tenant = mem_dup(&probe, sizeof(probe));
        RB_INSERT(tenants, &dns_server->tenants, tenant);
    }
    (*client_count)++;
    tenant->waiting_count++;
    struct waiting *waiting = MEM_NEW(struct waiting);
    *waiting = (struct waiting){dns_server, *requester, *query, *plan, bytes_max, tenant};
    if (requester->client != NULL)
        dns_tcp_retain(requester->client);
    dns_server->waiting_count++;
    follow(waiting);
}

/* Returns the client's `own_domain` (dns/resolve.h), which may be in `storage`. */
static const struct dns_name *own_domain_of(const struct dns_server *dns_server,
                                            const struct dns_requester *requester,
                                            struct dns_name *storage)
{
    struct bytes data;
    if (!find_client(dns_server, requester, DNS_TYPE_PTR, &data))
        return &dns_server->default_domain;
    storage->size_bytes = (uint8_t)data.size_bytes;
    memcpy(storage->data, data.data, data.size_bytes);
    return data.size_bytes > 1 ? storage : NULL;
}

static struct dns_client client_of(const struct dns_server *dns_server,
                                   const struct dns_requester *requester, struct dns_name *storage)
{
    struct dns_client client = {.own_domain = own_domain_of(dns_server, requester, storage),
                                .networks = dns_server->networks};
    struct bytes data;
    if (find_client(dns_server, requester, DNS_TYPE_TXT, &data))
        client.namespace_name = data;
    if (find_client(dns_server, requester, DNS_TYPE_SRV, &data))
        client.member = data;
    return client;
}

/* A pod can start before the agent has told this server about it. If it belongs to a Compose
 * project, the zone's "db" may be another project's database. Such a query is therefore dropped,
 * and the pod's resolver repeats it. */
static bool comes_too_early(const struct dns_server *dns_server,
                            const struct dns_requester *requester, const struct dns_query *query)
{
    const uint32_t ip = (uint32_t)load_be(ip_of(requester), 4);
    return ip >= dns_server->first_pod_ip && ip <= dns_server->last_pod_ip &&
           !find_client(dns_server, requester, DNS_TYPE_PTR, &(struct bytes){0}) &&
           dns_name_depends_on_networks(dns_server->networks, &dns_server->domains, &query->name);
}

static void take_query(void *context, const struct dns_requester *requester, struct bytes packet)
{
    struct dns_server *dns_server = context;
    struct dns_query query;
    struct dns_plan plan;
    struct dns_name domain;
    bool is_query;
    enum dns_code code = dns_query_read(packet, &query, &is_query);
    if (!is_query)
        return;
    buf_clear(&dns_server->reply);
    size_t bytes_max = requester->client != NULL ? DNS_MESSAGE_BYTES_MAX : query.reply_bytes_max;
    if (code == DNS_CODE_OK && !dns_server->has_domain)
        code = DNS_CODE_SERVER_FAILED;
    if (code == DNS_CODE_OK && upstream_is_own(dns_server->upstream, &query, port_of(requester)))
        code = DNS_CODE_REFUSED;
    if (code != DNS_CODE_OK) {
        dns_reply_error(&query, code, &dns_server->reply);
        send_reply(dns_server, requester);
        return;
    }
    if (comes_too_early(dns_server, requester, &query))
        return;
    const struct dns_client client = client_of(dns_server, requester, &domain);
    if (dns_resolve(dns_server->zone, &dns_server->domains, &client, &query, bytes_max,
                    &dns_server->reply, &plan))
        send_reply(dns_server, requester);
    else
        forward_query(dns_server, requester, &query, &plan, bytes_max);
}

static void on_datagrams(uv_poll_t *poll, int status, int events)
{
    struct dns_server *dns_server = poll->data;
    uint8_t packet[DNS_DATAGRAM_BYTES_MAX + 1];
    for (int i = 0; i < DATAGRAMS_MAX; i++) {
        struct dns_requester requester = {.fd = dns_server->udp_fd,
                                          .address_bytes = sizeof(requester.address)};
        ssize_t count = recvfrom(dns_server->udp_fd, packet, sizeof(packet), MSG_DONTWAIT,
                                 (struct sockaddr *)&requester.address, &requester.address_bytes);
        if (count < 0)
            return;
        take_query(dns_server, &requester, (struct bytes){packet, (size_t)count});
    }
}

struct dns_server *dns_server_new(uv_loop_t *loop, int udp_fd, int tcp_fd, size_t files_count,
                                  uint64_t seed)
{
    size_t tcp_clients_max = files_count / (1 + WAITING_PER_TCP_CLIENT * DNS_SERVERS_MAX);
    tcp_clients_max = tcp_clients_max > 0 ? tcp_clients_max : 1;
    struct dns_server *dns_server = MEM_NEW(struct dns_server);
    *dns_server = (struct dns_server){.loop = loop,
                                      .zone = dns_zone_new(seed),
                                      .networks = dns_networks_new(),
                                      .clients = dns_zone_new(seed),
                                      .seed = seed,
                                      .cache = dns_cache_new(seed),
                                      .upstream = upstream_new(loop, seed),
                                      .udp_fd = udp_fd,
                                      .tcp_fd = tcp_fd,
                                      .tcp_clients_max = tcp_clients_max,
                                      .waiting_max = WAITING_PER_TCP_CLIENT * tcp_clients_max};
    buf_init(&dns_server->reply, DNS_MESSAGE_BYTES_MAX + DNS_REPLY_SLACK_BYTES);
    if (udp_fd >= 0)
        ASSERT(uv_poll_init(loop, &dns_server->poll, udp_fd) == 0);
    dns_server->poll.data = dns_server;
    return dns_server;
}

void dns_server_start(struct dns_server *dns_server, struct dns_tcp_handover handover)
{
    if (dns_server->started)
        return;
    dns_server->started = true;
    if (dns_server->udp_fd >= 0)
        ASSERT(uv_poll_start(&dns_server->poll, UV_READABLE, on_datagrams) == 0);
    if (dns_server->tcp_fd >= 0)
        dns_server->tcp =
            dns_tcp_new(dns_server->loop, dns_server->tcp_fd, dns_server->tcp_clients_max,
                        take_query, tenant_of_requester, dns_server, handover);
}

void dns_server_set_domain(struct dns_server *dns_server, const char *domain)
{
    static const struct dns_name svc = {.size_bytes = 5, .data = "\3svc"};
    static const struct dns_name namespace = {.size_bytes = 9, .data = "\7default"};
    dns_server->has_domain =
        dns_name_parse(domain, &dns_server->domains.cluster) &&
        dns_name_join(&svc, 1, &dns_server->domains.cluster, &dns_server->domains.services) &&
        dns_name_join(&namespace, 1, &dns_server->domains.services, &dns_server->default_domain);
}

void dns_server_set_resolver(struct dns_server *dns_server, struct bytes text)
{
    struct dns_config config;
    dns_config_parse(text, &config);
    dns_server->domains.host = config.search;
    /* Other servers, such as those of a VPN, may have other records. */
    if (upstream_configure(dns_server->upstream, &config)) {
        dns_cache_free(dns_server->cache);
        dns_server->cache = dns_cache_new(dns_server->seed);
    }
}

void dns_server_set_client(struct dns_server *dns_server, const uint8_t ip[static 4],
                           const char *own_domain, const char *namespace_name, const char *member)
{
    const struct dns_name key = client_key(ip);
    struct dns_name domain;
    buf_auto_t records = BUF_INIT;
    if (own_domain != NULL && dns_name_parse(own_domain, &domain))
        dns_record_put(&records, DNS_TYPE_PTR, (struct bytes){domain.data, domain.size_bytes});
    if (namespace_name != NULL)
        dns_record_put(&records, DNS_TYPE_TXT, bytes_of_string(namespace_name));
    if (member != NULL)
        dns_record_put(&records, DNS_TYPE_SRV, bytes_of_string(member));
    (void)dns_zone_set(dns_server->clients, &key, bytes_of_buf(&records));
}

void dns_server_set_pod_range(struct dns_server *dns_server, uint32_t first_ip, uint32_t last_ip)
{
    dns_server->first_pod_ip = first_ip;
    dns_server->last_pod_ip = last_ip;
}

struct dns_zone *dns_server_zone(struct dns_server *dns_server)
{
    return dns_server->zone;
}

struct dns_networks *dns_server_networks(struct dns_server *dns_server)
{
    return dns_server->networks;
}

void dns_server_stop(struct dns_server *dns_server)
{
    if (dns_server->udp_fd >= 0)
        uv_poll_stop(&dns_server->poll); /* Keep the socket open for pending replies. */
    if (dns_server->tcp != NULL)
        dns_tcp_stop(dns_server->tcp);
}

size_t dns_server_pending_count(const struct dns_server *dns_server)
{
    return dns_server->waiting_count;
}
