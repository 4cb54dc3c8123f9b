#include "names.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>

#include "base/assert.h"
#include "base/memory.h"
#include "dns/cache.h"
#include "names_tcp.h"
#include "upstream.h"

/* Datagrams per loop iteration, so that other work is not starved. */
#define DATAGRAMS_MAX 64

struct names {
    uv_loop_t *loop;
    struct dns_zone *zone;
    struct dns_domains domains;
    bool has_domain;
    struct dns_cache *cache;
    struct upstream *upstream;
    uv_poll_t poll;
    int udp_fd, tcp_fd; /* -1 if disabled. */
    bool started;
    struct names_tcp *tcp;
    struct buf reply; /* The reply to the current query. */
    size_t waiting_count;
    struct names_counts counts;
};

/* A query that is waiting for upstream servers. */
struct waiting {
    struct names *names;
    struct names_asker asker;
    struct dns_query query;
    struct dns_plan plan;
    size_t bytes_max;
};

static void send_reply(struct names *names, const struct names_asker *asker)
{
    const struct buf *reply = &names->reply;
    if (asker->client != NULL)
        names_tcp_reply(asker->client, (struct bytes){reply->data, reply->size_bytes});
    else if (asker->fd >= 0) /* If the send buffer is full, the reply is dropped. */
        (void)sendto(asker->fd, reply->data, reply->size_bytes, MSG_DONTWAIT,
                     (const struct sockaddr *)&asker->address, asker->address_bytes);
}

static void finish(struct waiting *waiting)
{
    struct names *names = waiting->names;
    send_reply(names, &waiting->asker);
    if (waiting->asker.client != NULL)
        names_tcp_forget(waiting->asker.client);
    names->waiting_count--;
    mem_free(waiting);
}

static void on_answer(void *user, struct bytes answer);

/* Follows the plan until it has an answer or must query an upstream server. */
static void follow(struct waiting *waiting)
{
    struct names *names = waiting->names;
    struct buf kept = BUF_INIT;
    for (;;) {
        const struct dns_name *name = &waiting->plan.names[waiting->plan.next];
        buf_clear(&kept);
        if (!dns_cache_get(names->cache, name, waiting->query.type, uv_now(names->loop), &kept)) {
            buf_fini(&kept);
            names->counts.forwarded++;
            upstream_ask(names->upstream, name, waiting->query.type, on_answer, waiting);
            return;
        }
        buf_clear(&names->reply);
        names->counts.from_cache++;
        if (dns_resume(&names->domains, &waiting->query, &waiting->plan,
                       (struct bytes){kept.data, kept.size_bytes}, waiting->bytes_max,
                       &names->reply))
            break;
    }
    buf_fini(&kept);
    finish(waiting);
}

static void on_answer(void *user, struct bytes answer)
{
    struct waiting *waiting = user;
    struct names *names = waiting->names;
    const struct dns_name *name = &waiting->plan.names[waiting->plan.next];
    dns_cache_put(names->cache, name, waiting->query.type, uv_now(names->loop), answer);
    names->counts.failed += answer.size_bytes == 0;
    buf_clear(&names->reply);
    if (dns_resume(&names->domains, &waiting->query, &waiting->plan, answer, waiting->bytes_max,
                   &names->reply))
        finish(waiting);
    else
        follow(waiting);
}

static void wait_for_others(struct names *names, const struct names_asker *asker,
                            const struct dns_query *query, const struct dns_plan *plan,
                            size_t bytes_max)
{
    struct waiting *waiting = MEM_NEW(struct waiting);
    *waiting = (struct waiting){names, *asker, *query, *plan, bytes_max};
    if (asker->client != NULL)
        names_tcp_remember(asker->client);
    names->waiting_count++;
    follow(waiting);
}

static void take_query(void *context, const struct names_asker *asker, struct bytes packet)
{
    struct names *names = context;
    struct dns_query query;
    struct dns_plan plan;
    bool is_query;
    enum dns_code code = dns_query_read(packet, &query, &is_query);
    if (!is_query)
        return;
    names->counts.queries++;
    buf_clear(&names->reply);
    size_t bytes_max = asker->client != NULL ? DNS_MESSAGE_BYTES_MAX : query.reply_bytes_max;
    if (code == DNS_CODE_OK && !names->has_domain)
        code = DNS_CODE_SERVER_FAILED;
    if (code != DNS_CODE_OK) {
        dns_refuse(&query, code, &names->reply);
        send_reply(names, asker);
        return;
    }
    if (dns_resolve(names->zone, &names->domains, &query, bytes_max, &names->reply, &plan)) {
        names->counts.from_zone++;
        send_reply(names, asker);
    } else {
        wait_for_others(names, asker, &query, &plan, bytes_max);
    }
}

static void on_datagrams(uv_poll_t *poll, int status, int events)
{
    struct names *names = poll->data;
    uint8_t packet[DNS_DATAGRAM_BYTES_MAX + 1];
    (void)status;
    (void)events;
    for (int i = 0; i < DATAGRAMS_MAX; i++) {
        struct names_asker asker = {.fd = names->udp_fd, .address_bytes = sizeof(asker.address)};
        ssize_t count = recvfrom(names->udp_fd, packet, sizeof(packet), MSG_DONTWAIT,
                                 (struct sockaddr *)&asker.address, &asker.address_bytes);
        if (count < 0)
            return;
        take_query(names, &asker, (struct bytes){packet, (size_t)count});
    }
}

struct names *names_new(uv_loop_t *loop, int udp_fd, int tcp_fd, uint64_t seed)
{
    struct names *names = MEM_NEW(struct names);
    *names = (struct names){.loop = loop,
                            .zone = dns_zone_new(seed),
                            .cache = dns_cache_new(seed),
                            .upstream = upstream_new(loop),
                            .udp_fd = udp_fd,
                            .tcp_fd = tcp_fd};
    buf_init(&names->reply, DNS_MESSAGE_BYTES_MAX + DNS_DATAGRAM_BYTES);
    if (udp_fd >= 0)
        ASSERT(uv_poll_init(loop, &names->poll, udp_fd) == 0);
    names->poll.data = names;
    return names;
}

void names_start(struct names *names)
{
    if (names->started)
        return;
    names->started = true;
    if (names->udp_fd >= 0)
        ASSERT(uv_poll_start(&names->poll, UV_READABLE, on_datagrams) == 0);
    if (names->tcp_fd >= 0)
        names->tcp = names_tcp_new(names->loop, names->tcp_fd, take_query, names);
}

void names_set_domain(struct names *names, const char *domain)
{
    static const struct dns_name svc = {.size_bytes = 5, .data = "\3svc"};
    names->has_domain = dns_name_parse(domain, &names->domains.cluster) &&
                        dns_name_join(&svc, 1, &names->domains.cluster, &names->domains.services);
}

void names_set_resolver(struct names *names, struct bytes text)
{
    struct dns_config config;
    dns_config_parse(text, &config);
    upstream_configure(names->upstream, &config);
    memcpy(names->domains.searches, config.searches, sizeof(config.searches));
    names->domains.searches_count = config.searches_count;
}

struct dns_zone *names_zone(struct names *names)
{
    return names->zone;
}

void names_stop(struct names *names)
{
    if (names->udp_fd >= 0)
        (void)uv_poll_stop(&names->poll); /* Replies are still sent on the socket. */
    if (names->tcp != NULL)
        names_tcp_stop(names->tcp);
}

size_t names_waiting_count(const struct names *names)
{
    return names->waiting_count;
}

const struct names_counts *names_counts(const struct names *names)
{
    return &names->counts;
}
